package io.flaredb.cli.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.node.tls.CertificateMonitor;
import io.flaredb.node.tls.NodeCertificateCheck;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.grpc.ChannelCredentials;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;

class SecurityOptionsTest {
    private final Path data;
    private final TestCertificates certificates;

    SecurityOptionsTest(@TempDir Path directory) {
        data = directory.resolve("data");
        certificates = new TestCertificates(directory.resolve("certs"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "node --join a:1 --listen-addr 0.0.0.0:0 --advertise-addr localhost:0",
                "pd --listen-addr [::]:0 --advertise-addr localhost:0",
                "server --addr 192.0.2.1:0",
                "server --http-addr 0.0.0.0:0",
                "dev --pd-addr 0.0.0.0:0",
                "dev --etcd-addr 0.0.0.0:0",
                "node --join a:1 --etcd-addr 0.0.0.0:0",
                "dev --nodes 2 --pd-addr 127.0.0.1:0 --addr 192.0.2.1:0"
            })
    void doesNotListenOnANetworkWithoutTls(String command) {
        CliRun run = CliRun.words(command, "--data-dir=" + data);

        assertThat(run.err()).contains("is not a loopback address", "--insecure");
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(data).doesNotExist();
    }

    @Test
    void doesNotStartWithUnusableTlsOptions() {
        Identity node = certificates.node();
        Identity other = certificates.node();

        assertRejected("--tls-key is missing", node.flags().subList(0, 2));
        assertRejected("--tls-ca is missing", List.of("--tls-node-names=db"));
        assertRejected("--insecure has no effect", concat(node.flags(), "--insecure"));
        assertRejected(
                "no such file",
                List.of(
                        "--tls-ca=missing",
                        "--tls-cert=" + node.cert(),
                        "--tls-key=" + node.key()));
        assertRejected(
                "does not belong to certificate",
                concat(node.flags().subList(0, 2), "--tls-key=" + other.key()));
        assertRejected("expired at", certificates.expiredNode().flags());
        assertRejected("cannot be verified with", certificates.foreign().node().flags());
        assertRejected("is not a node certificate", certificates.client("root").flags());
        assertRejected(
                "lacks the extended key usage serverAuth",
                concat(certificates.client("db").flags(), "--tls-node-names=db"));
        assertRejected(
                "not valid for the advertised host 127.0.0.1",
                certificates.node(List.of("localhost")).flags());
        assertRejected(
                "not valid for the advertised host a.b.invalid",
                concat(
                        certificates.node(List.of("*.invalid")).flags(),
                        "--listen-addr=127.0.0.1:0",
                        "--advertise-addr=a.b.invalid:0"));
    }

    @Test
    void doesNotStartWithAnUnsafeCaForAKeySpace() {
        Identity server = certificates.server("etcd");
        List<String> flags =
                List.of(
                        "--data-dir=" + data,
                        "--etcd-trusted-ca-file=" + server.ca(),
                        "--etcd-cert-file=" + server.cert(),
                        "--etcd-key-file=" + server.key());

        assertThat(run("dev --etcd-addr=0.0.0.0:0", flags.subList(0, 3)).err())
                .contains("needs all of");
        assertThat(run("dev --etcd-addr=a=127.0.0.1:0", flags).err())
                .contains("--etcd-addr has only [a]");
        assertThat(run("dev --etcd-addr=0.0.0.0:0,a=0.0.0.0:0", flags).err())
                .contains("is not a loopback address");
        assertThat(
                        run(
                                        "dev --etcd-addr=0.0.0.0:0",
                                        concat(
                                                flags,
                                                certificates.node().flags().toArray(String[]::new)))
                                .err())
                .contains("--tls-ca also trusts the CA");
        assertThat(run("dev --etcd-addr=127.0.0.1:0", flags).err())
                .contains("needs TLS on the node", "--insecure");
        assertThat(data).doesNotExist();
    }

    /** The certificate lacks 127.0.0.1, at which the store reaches the PD of its own process. */
    @Test
    void servesClientsOverTls() throws Exception {
        List<String> arguments =
                concat(
                        certificates.node(List.of("localhost")).flags(),
                        "--data-dir=" + data,
                        "--listen-addr=0.0.0.0:0",
                        "--advertise-addr=localhost:0",
                        "--pd-addr=0.0.0.0:0",
                        "--http-addr=off");
        // TLS options may also precede the command's name.
        String[] command =
                Stream.of(
                                arguments.subList(0, 1),
                                List.of("dev"),
                                arguments.subList(1, arguments.size()))
                        .flatMap(List::stream)
                        .toArray(String[]::new);
        try (InProcessDaemon dev = InProcessDaemon.start(command)) {
            String endpoints = "--endpoints=" + dev.ready("pd");
            Identity root = certificates.client("root");
            Map<String, String> environment =
                    Map.of(
                            "FLAREDB_TLS_CA",
                            root.ca().toString(),
                            "FLAREDB_TLS_CERT",
                            root.cert().toString(),
                            "FLAREDB_TLS_KEY",
                            root.key().toString());

            assertThat(run("raw put k v " + endpoints, root.flags()))
                    .isEqualTo(new CliRun(0, "", ""));
            assertThat(CliRun.flaredb(environment, new byte[0], "raw", "get", "k", endpoints).out())
                    .isEqualTo("v\n");
            assertThat(run("raw get k " + endpoints, root.flags().subList(1, 3)).err())
                    .contains("--tls-ca is missing");
            assertThat(run("init " + endpoints, root.flags()).err())
                    .contains("already initialized");
            for (String words : List.of("init", "recover pd")) {
                CliRun plaintext = run(words + " --timeout=10m " + endpoints, List.of());
                assertThat(plaintext.err()).contains("the server requires TLS");
                assertThat(plaintext.exitCode()).isEqualTo(7);
            }
        }
    }

    @Test
    void nodeConnectsOnlyToServersWithANodeCertificate() {
        Identity web = certificates.server("web");
        ChannelCredentials node = nodeCredentials();

        Status rejected = call(web, node);

        assertThat(TlsFailure.of(rejected)).isEqualTo(TlsFailure.SERVER_NOT_A_NODE);
        assertThat(ConnectFailures.describe(rejected))
                .contains("is not a node certificate", "'CN=web'", "--tls-node-names");
        assertThat(call(certificates.node(), node).isOk()).isTrue();
        assertThat(call(web, nodeCredentials("--tls-node-names=web")).isOk()).isTrue();
        assertThat(call(web, nodeCredentials("--tls-node-names=localhost")).isOk()).isTrue();
        assertThat(TlsFailure.of(call(certificates.foreign().node(), node)))
                .isEqualTo(TlsFailure.SERVER_NOT_TRUSTED);
        assertThat(TlsFailure.of(call(certificates.node(List.of("db1")), node)))
                .isEqualTo(TlsFailure.WRONG_HOST);
        // A client does not know the node names.
        assertThat(call(web, certificates.anonymous()).isOk()).isTrue();
    }

    @Test
    void keepsTheWorkingCertificateIfItsReplacementIsForAnotherHost() throws Exception {
        Identity node = certificates.node(List.of("*.example.com"));
        X509Certificate working = node.certificate();
        TlsFiles files =
                TlsFiles.load(
                        node.ca(),
                        node.cert(),
                        node.key(),
                        InstantSource.system(),
                        new NodeCertificateCheck(
                                node.ca(), node.cert(), List.of("DB1.example.com"), _ -> true));
        SimpleMeterRegistry registry = new SimpleMeterRegistry();
        try (CertificateMonitor ignored = new CertificateMonitor(Map.of("", files), registry)) {
            Identity wrong = certificates.node(List.of("db2.example.com"));
            Files.write(node.cert(), Files.readAllBytes(wrong.cert()));
            Files.write(node.key(), Files.readAllBytes(wrong.key()));

            assertThat(files.reload().chain()).containsExactly(working);
            assertThat(registry.get("flaredb.tls.files.rejected").gauge().value()).isOne();

            certificates.renew(node, Duration.ofDays(7));
            await().atMost(InProcessDaemon.DEADLINE).until(() -> files.reloads() == 1);
            assertThat(
                            (long)
                                    registry.get("flaredb.tls.certificate.expiry.timestamp")
                                            .tag("certificate", "node")
                                            .gauge()
                                            .value())
                    .isEqualTo(node.certificate().getNotAfter().toInstant().getEpochSecond());
        }
    }

    @Test
    void describesAConnectionThatClosesDuringTheHandshake() throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            var call =
                    OneShotCall.start(
                            new HostAndPort("127.0.0.1", listener.getLocalPort()),
                            certificates.anonymous(),
                            HealthGrpc.getCheckMethod(),
                            HealthCheckRequest.getDefaultInstance(),
                            InProcessDaemon.DEADLINE);
            try (Socket socket = listener.accept()) {
                assertThat(socket.getInputStream().read()).isPositive();
                socket.shutdownOutput();

                assertThat(call.describeFailure())
                        .contains("closed during the TLS handshake")
                        .doesNotContain("Pipeline");
            }
        }
    }

    /** Returns the credentials with which a new node opens connections. */
    private ChannelCredentials nodeCredentials(String... flags) {
        String[] arguments = concat(certificates.node().flags(), flags).toArray(String[]::new);
        SecurityOptions options = CommandLine.populateCommand(new NodeFlags(), arguments).security;
        options.check(List.of(), List.of());
        return options.applyTo(ServerEnvironment.DEFAULT).channelCredentials();
    }

    private static final class NodeFlags {
        @Mixin SecurityOptions security = new SecurityOptions();
    }

    private static Status call(Identity identity, ChannelCredentials client) {
        try (RpcServer server =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        identity.serverCredentials(),
                        List.of(),
                        InProcessDaemon.DEADLINE)) {
            return OneShotCall.start(
                            server.address(),
                            client,
                            HealthGrpc.getCheckMethod(),
                            HealthCheckRequest.getDefaultInstance(),
                            InProcessDaemon.DEADLINE)
                    .status();
        }
    }

    private void assertRejected(String message, List<String> flags) {
        CliRun run = run("pd", concat(flags, "--data-dir=" + data));
        assertThat(run.err()).contains(message).hasLineCount(1);
        assertThat(run.exitCode()).isIn(1, 2);
        assertThat(data).doesNotExist();
    }

    private static CliRun run(String words, List<String> flags) {
        return CliRun.words(words, flags.toArray(String[]::new));
    }

    private static List<String> concat(List<String> first, String... more) {
        return Stream.concat(first.stream(), Stream.of(more)).toList();
    }
}
