package io.flaredb.it.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the scripts that test the Helm chart in a real Kubernetes control plane. */
@Tag("full")
@Isolated("CPU starvation would make the pods' probes fail")
class HelmChartIT {
    @Test
    void installsImportsUpgradesBacksUpAndRestoresACluster() throws IOException {
        List.of("etcdctl", "weed").forEach(Prerequisites::program);

        assertPasses("scripts/verify-helm-chart.sh", ArchiveIT.findArchive().toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {"MaxUnavailableStatefulSet=false", "MaxUnavailableStatefulSet=true"})
    void anUpdateStopsNoSecondPodWhileOneIsDown(String featureGates) throws IOException {
        Prerequisites.program("git");

        assertPasses("scripts/verify-helm-rollouts.sh", featureGates);
    }

    private static void assertPasses(String script, String argument) throws IOException {
        List.of("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
                .forEach(Prerequisites::program);
        List.of("etcd", "curl", "ip", "jq", "openssl").forEach(Prerequisites::program);
        List<String> unshare = List.of(Prerequisites.program("unshare"), "--net", "true");
        if (FlareProcess.start(unshare, Map.of()).awaitExit().exitCode() != 0) {
            Prerequisites.skipOrFail("root, to create namespaces");
        }
        List<String> command = List.of(Installation.root().resolve(script).toString(), argument);

        try (FlareProcess check = FlareProcess.start(command, Map.of())) {
            await().atMost(Duration.ofMinutes(30)).until(() -> !check.isAlive());
            ProcessResult result = check.awaitExit();

            assertThat(result.exitCode()).as("%s%n%s", result.stdout(), result.stderr()).isZero();
            assertThat(result.stdout()).contains("s: passed");
        }
    }
}
