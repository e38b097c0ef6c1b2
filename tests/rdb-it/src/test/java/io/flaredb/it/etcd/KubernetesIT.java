package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.net.HostAndPort;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Runs the {@code kube-apiserver} and {@code kubectl} on the path against three nodes, with
 * kubeadm's certificates and the options of the guide.
 */
@Tag("full")
@Isolated("CPU starvation would make the API server's health checks fail")
class KubernetesIT {
    private static final int ROUNDS = 2;
    private static final int CREATES_PER_PHASE = 10;

    private final String address = PortAllocator.address();
    private final List<String> created = new ArrayList<>();

    @TempDir private Path directory;

    @BeforeEach
    void createCertificates() {
        ProcessResult certificates =
                FlareProcess.start(
                                List.of(
                                        Prerequisites.program("kubeadm"),
                                        "init",
                                        "phase",
                                        "certs",
                                        "all",
                                        "--kubernetes-version=1.34.0",
                                        "--apiserver-advertise-address=192.0.2.1",
                                        "--cert-dir=" + directory.resolve("pki")),
                                Map.of())
                        .awaitExit();
        assertThat(certificates.exitCode()).as("%s", certificates).isZero();
    }

    @Test
    void apiServerKeepsWorkingWhenTheLeaderIsKilled() throws Exception {

        try (EtcdCluster cluster =
                        new EtcdCluster(
                                directory,
                                new TestCertificates(directory.resolve("ca")),
                                filesInGuide("flaredb node"));
                FlareProcess apiServer = startApiServer(cluster.addresses())) {
            awaitReady(apiServer);
            ProcessResult health = etcdctl(cluster.addresses(), "endpoint", "health");
            assertThat(health.exitCode()).as("%s", health).isZero();
            await("a compaction by the API server")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            etcdctl(cluster.addresses(), "get", "a", "--rev=1")
                                    .stderr()
                                    .contains("has been compacted"));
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

    @Test
    void apiServerMovesFromEtcdAndBackWithSnapshotFiles() throws Exception {
        List<String> etcd = List.of(PortAllocator.address());
        String file = directory.resolve("snapshot.db").toString();
        String objects;
        try (FlareProcess ignored = startEtcd("source", etcd)) {
            objects = verifyAndAddObjects(etcd, "");
            succeed(etcdctl(etcd, "snapshot", "save", file));
        }
        var ca = new TestCertificates(directory.resolve("ca"));
        try (EtcdCluster cluster = new EtcdCluster(directory, ca, filesInGuide("flaredb node"))) {
            List<String> command =
                    new ArrayList<>(
                            List.of(
                                    "etcd",
                                    "import",
                                    "--from=" + file,
                                    "--endpoints=" + cluster.endpoints()));
            command.addAll(ca.client("root").flags());
            succeed(FlareProcess.flaredb(command.toArray(String[]::new)).awaitExit());
            objects = verifyAndAddObjects(cluster.addresses(), objects);
            succeed(etcdctl(cluster.addresses().subList(0, 1), "snapshot", "save", file));
        }
        succeed(
                etcdctl(
                        etcd,
                        "snapshot",
                        "restore",
                        file,
                        "--data-dir=" + directory.resolve("back")));
        try (FlareProcess ignored = startEtcd("back", etcd)) {
            assertThat(verifyAndAddObjects(etcd, objects).lines()).hasSameSizeAs(created);
        }
    }

    /** Runs an API server, and returns a line for each object, which has its resource version. */
    private String verifyAndAddObjects(List<String> etcd, String expected) throws Exception {
        String[] list = {
            "get", "configmaps", "-o=go-template={{range .items}}{{println .}}{{end}}"
        };
        try (FlareProcess apiServer = startApiServer(etcd)) {
            awaitReady(apiServer);
            assertThat(succeed(kubectl(list).awaitExit())).isEqualTo(expected);
            createSeveral();
            String objects = succeed(kubectl(list).awaitExit());
            assertThat(objects).contains("resourceVersion:");
            return objects;
        }
    }

    private FlareProcess startEtcd(String name, List<String> addresses) {
        Path pki = directory.resolve("pki/etcd");
        return FlareProcess.start(
                List.of(
                        Prerequisites.program("etcd"),
                        "--data-dir=" + directory.resolve(name),
                        "--listen-client-urls=" + urls(addresses),
                        "--advertise-client-urls=" + urls(addresses),
                        "--listen-peer-urls=http://" + PortAllocator.address(),
                        "--client-cert-auth",
                        "--trusted-ca-file=" + pki.resolve("ca.crt"),
                        "--cert-file=" + pki.resolve("server.crt"),
                        "--key-file=" + pki.resolve("server.key")),
                Map.of());
    }

    private void awaitReady(FlareProcess apiServer) {
        await().atMost(FlareProcess.DEADLINE)
                .failFast(() -> assertThat(apiServer.isAlive()).as("%s", apiServer).isTrue())
                .until(() -> kubectl("get", "namespace/default").awaitExit().exitCode() == 0);
    }

    @CanIgnoreReturnValue
    private static String succeed(ProcessResult result) {
        assertThat(result.exitCode()).as("%s", result).isZero();
        return result.stdout();
    }

    /** Returns the options with which the guide passes kubeadm's files to a program. */
    private List<String> filesInGuide(String program) throws IOException {
        return Files.readString(Installation.root().resolve("docs/how-to/etcd.md"))
                .replace("\\\n", "")
                .lines()
                .filter(line -> line.startsWith(program))
                .flatMap(line -> Stream.of(line.split(" ")))
                .filter(word -> word.contains("=$PKI/"))
                .map(word -> word.replace("$PKI", directory.resolve("pki").toString()))
                .toList();
    }

    private FlareProcess startAsInGuide(String program, List<String> arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of(Prerequisites.program(program)));
        command.addAll(filesInGuide(program));
        command.addAll(arguments);
        return FlareProcess.start(command, Map.of());
    }

    private ProcessResult etcdctl(List<String> etcd, String... words) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(words));
        arguments.addAll(
                List.of(
                        "--endpoints=" + urls(etcd),
                        "--dial-timeout=30s",
                        "--command-timeout=30s"));
        return startAsInGuide("etcdctl", arguments).awaitExit();
    }

    private static String urls(List<String> addresses) {
        return "https://" + String.join(",https://", addresses);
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

    private FlareProcess startApiServer(List<String> etcd) throws Exception {
        Path keyFile = directory.resolve("pki/sa.key");
        Path tokens =
                Files.writeString(directory.resolve("tokens.csv"), "test,admin,1,system:masters\n");
        return startAsInGuide(
                "kube-apiserver",
                List.of(
                        "--etcd-servers=" + urls(etcd),
                        "--etcd-compaction-interval=10s",
                        "--bind-address=127.0.0.1",
                        "--secure-port=" + HostAndPort.parse(address).port(),
                        "--advertise-address=192.0.2.1", // must not be loopback, and is never
                        // dialed
                        "--cert-dir=" + directory.resolve("certs"),
                        "--service-account-key-file=" + keyFile,
                        "--service-account-signing-key-file=" + keyFile,
                        "--service-account-issuer=https://test.invalid",
                        "--service-cluster-ip-range=10.0.0.0/24",
                        "--token-auth-file=" + tokens));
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
