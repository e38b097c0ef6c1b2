package io.flaredb.it.install;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** Runs {@code scripts/verify-helm-chart.sh} with the release archive. */
@Tag("full")
@Isolated("CPU starvation would make the pods' probes fail")
class HelmChartIT {
    @Test
    void installsUpgradesBacksUpAndRestoresACluster() throws IOException {
        List.of("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
                .forEach(Prerequisites::program);
        List.of("etcd", "etcdctl", "weed", "curl", "ip", "jq", "openssl")
                .forEach(Prerequisites::program);
        List<String> unshare = List.of(Prerequisites.program("unshare"), "--net", "true");
        if (FlareProcess.start(unshare, Map.of()).awaitExit().exitCode() != 0) {
            Prerequisites.skipOrFail("root, to create namespaces");
        }
        Path script = Installation.root().resolve("scripts/verify-helm-chart.sh");
        List<String> command = List.of(script.toString(), ArchiveIT.findArchive().toString());

        try (FlareProcess check = FlareProcess.start(command, Map.of())) {
            await().atMost(Duration.ofMinutes(30)).until(() -> !check.isAlive());
            ProcessResult result = check.awaitExit();

            assertThat(result.exitCode()).as("%s%n%s", result.stdout(), result.stderr()).isZero();
            assertThat(result.stdout()).contains("s: passed");
        }
    }
}
