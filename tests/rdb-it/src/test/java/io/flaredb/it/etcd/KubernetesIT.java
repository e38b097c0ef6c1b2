package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.PortAllocator;
import io.flaredb.net.HostAndPort;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Runs the {@code kube-apiserver} and {@code kubectl} on the path against three nodes. */
@Tag("full")
@Isolated("CPU starvation would make the API server's health checks fail")
class KubernetesIT {
    private static final int ROUNDS = 2;
    private static final int CREATES_PER_PHASE = 10;

    private final String address = PortAllocator.address();
    private final List<String> created = new ArrayList<>();

    @TempDir private Path directory;

    @Test
    void apiServerKeepsWorkingWhenTheLeaderIsKilled() throws Exception {
        String program = Prerequisites.program("kube-apiserver");
        try (EtcdCluster cluster = new EtcdCluster(directory);
                FlareProcess apiServer = startApiServer(program, cluster.addresses())) {
            await().atMost(FlareProcess.DEADLINE)
                    .failFast(() -> assertThat(apiServer.isAlive()).as("%s", apiServer).isTrue())
                    .until(() -> kubectl("get", "namespace/default").awaitExit().exitCode() == 0);
            try (FlareProcess watch = kubectl("get", "configmaps", "--watch", "-o=name")) {
                for (int round = 0; round < ROUNDS; round++) {
                    createSeveral();
                    Node killed = cluster.killLeader();
                    createSeveral();
                    assertThat(kubectl("get", "configmaps", "-o=name").awaitExit().stdout().lines())
                            .containsExactlyElementsOf(created);
                    cluster.restart(killed);
                }

                await().atMost(FlareProcess.DEADLINE)
                        .untilAsserted(() ->
                                assertThat(watch.stdout().lines())
                                        .containsExactlyElementsOf(created));
            }
        }
    }

    /** A create may fail if its connection to the killed node breaks, as it would with etcd. */
    private void createSeveral() {
        for (int i = 0; i < CREATES_PER_PHASE; i++) {
            String name = "map-%03d".formatted(created.size());
            ProcessResult result = kubectl("create", "configmap", name).awaitExit();
            if (i == 0 && result.exitCode() != 0) {
                result = kubectl("create", "configmap", name).awaitExit();
            }
            assertThat(
                            result.exitCode() == 0
                                    || (i == 0 && result.stderr().contains("already exists")))
                    .as("%s", result)
                    .isTrue();
            created.add("configmap/" + name);
        }
    }

    private FlareProcess startApiServer(String program, List<String> etcd) throws Exception {
        byte[] key =
                KeyPairGenerator.getInstance("RSA").generateKeyPair().getPrivate().getEncoded();
        Path keyFile =
                Files.writeString(
                        directory.resolve("accounts.key"),
                        "-----BEGIN PRIVATE KEY-----\n"
                                + Base64.getMimeEncoder().encodeToString(key)
                                + "\n-----END PRIVATE KEY-----\n");
        Path tokens =
                Files.writeString(directory.resolve("tokens.csv"), "test,admin,1,system:masters\n");
        return FlareProcess.start(
                List.of(
                        program,
                        etcd.stream()
                                .collect(
                                        Collectors.joining(
                                                ",http://", "--etcd-servers=http://", "")),
                        "--bind-address=127.0.0.1",
                        "--secure-port=" + HostAndPort.parse(address).port(),
                        "--advertise-address=192.0.2.1", // must not be loopback, and is never
                        // dialed
                        "--cert-dir=" + directory.resolve("certs"),
                        "--service-account-key-file=" + keyFile,
                        "--service-account-signing-key-file=" + keyFile,
                        "--service-account-issuer=https://test.invalid",
                        "--service-cluster-ip-range=10.0.0.0/24",
                        "--token-auth-file=" + tokens),
                Map.of());
    }

    private FlareProcess kubectl(String... arguments) {
        List<String> command =
                new ArrayList<>(
                        List.of(
                                Prerequisites.program("kubectl"),
                                "--server=https://" + address,
                                "--certificate-authority="
                                        + directory.resolve("certs/apiserver.crt"),
                                "--cache-dir=" + directory.resolve("cache"),
                                "--token=test"));
        command.addAll(List.of(arguments));
        return FlareProcess.start(command, Map.of());
    }
}
