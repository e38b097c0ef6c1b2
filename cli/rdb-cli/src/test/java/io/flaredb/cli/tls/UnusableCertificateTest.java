package io.flaredb.cli.tls;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;

/** Tests certificates that are well-formed and trusted, but with which TLS cannot work. */
class UnusableCertificateTest {
    /** Shell variables for the arguments of {@code openssl req -newkey}. */
    private static final String KEY_TYPES = "EC='ec -pkeyopt ec_paramgen_curve'; P256=$EC:P-256\n";

    @TempDir Path directory;

    @BeforeEach
    void createCa() throws Exception {
        assumeTrue(
                shell("openssl req -help 2>&1 | grep -e -CAkey") == 0
                        || Boolean.getBoolean("flaredb.it.strict"),
                "OpenSSL 3 is not installed");
        succeed("openssl req -x509 -newkey $P256 -nodes -subj /CN=ca -keyout ca.key -out ca.crt");
    }

    @ParameterizedTest
    @CsvSource({
        "$P256, $EC:P-521, P-256 or P-384",
        "$P256, $EC:secp256k1, P-256 or P-384",
        "$P256, ed25519, P-256 or P-384",
        "$P256, rsa:1024, 2048",
        "$P256, $P256 -addext keyUsage=keyAgreement, digitalSignature",
        "ed25519, $P256, signature of type Ed25519",
        "$P256, $P256 -sha1, signature of type SHA1",
        "rsa:1024, $P256, whose key is not supported",
        "$EC:secp256k1, $P256, whose key is not supported",
        "$P256, $P256 -addext nsComment=$(printf %040000d 0), fails a TLS handshake"
    })
    void nodeRejectsItAtTheCheckAtStartAndAtAReload(String issuer, String leaf, String message)
            throws Exception {
        issue("$P256", "$P256");
        NodeFlags node = CommandLine.populateCommand(new NodeFlags(), flags());
        node.security.check(List.of(), List.of());
        TlsFiles files = requireNonNull(node.security.files());
        try (RpcServer server =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        files.serverCredentials(),
                        List.of(),
                        InProcessDaemon.DEADLINE)) {
            issue(issuer, leaf);

            assertThat(connect(server)).isEqualTo(Status.OK);
            assertThat(files.isStale()).isTrue();
            for (String command : List.of("config check", "node")) {
                assertRejected(
                        command + " --join=127.0.0.1:1 --data-dir=" + directory.resolve("data"),
                        message);
            }

            issue("$EC:P-521", "$EC:P-384");

            assertThat(connect(server)).isEqualTo(Status.OK);
            assertThat(files.reloads()).isOne();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "$P256, $EC:P-521, P-256 or P-384",
        "ed25519, $P256, signature of type Ed25519",
        "$P256, $P256 -addext keyUsage=keyAgreement, digitalSignature",
        "$P256, $P256 -addext extendedKeyUsage=serverAuth, clientAuth"
    })
    void clientRejectsItBeforeConnecting(String issuer, String leaf, String message)
            throws Exception {
        issue(issuer, leaf);

        assertRejected("raw get k --endpoints=127.0.0.1:1 --timeout=1s", message);
    }

    /** A CA's bundle may end with a cross-certificate for old clients. */
    @Test
    void nodeAcceptsAWeakCertificateAboveTheTrustedCa() throws Exception {
        issue("$P256", "$P256");
        succeed(
                """
                openssl req -x509 -newkey $P256 -nodes -sha1 -subj /CN=old -keyout old.key -out old.crt
                openssl req -x509 -key ca.key -sha1 -subj /CN=ca -CA old.crt -CAkey old.key >> leaf.crt
                cat old.crt >> leaf.crt
                """);
        NodeFlags node = CommandLine.populateCommand(new NodeFlags(), flags());

        assertThatNoException().isThrownBy(() -> node.security.check(List.of(), List.of()));
    }

    private void assertRejected(String command, String message) {
        CliRun run = CliRun.words(command, flags());
        assertThat(run.err()).contains("leaf.crt", message).hasLineCount(1);
        assertThat(run.exitCode()).isNotZero();
    }

    private Status connect(RpcServer server) {
        return OneShotCall.start(
                        server.address(),
                        TlsFiles.load(directory.resolve("ca.crt")).channelCredentials(),
                        HealthGrpc.getCheckMethod(),
                        HealthCheckRequest.getDefaultInstance(),
                        InProcessDaemon.DEADLINE)
                .status();
    }

    private String[] flags() {
        return new String[] {
            "--tls-ca=" + directory.resolve("ca.crt"),
            "--tls-cert=" + directory.resolve("leaf.crt"),
            "--tls-key=" + directory.resolve("leaf.key")
        };
    }

    private void issue(String issuer, String leaf) throws Exception {
        succeed(
                """
                openssl req -x509 -newkey %s -nodes -subj /CN=issuer -CA ca.crt -CAkey ca.key \\
                    -keyout issuer.key -out issuer.crt
                openssl req -x509 -newkey %s -nodes -subj /CN=node -CA issuer.crt -CAkey issuer.key \\
                    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 \\
                    -keyout leaf.key -out leaf.crt
                cat issuer.crt >> leaf.crt
                """
                        .formatted(issuer, leaf));
    }

    private void succeed(String script) throws Exception {
        assertThat(shell(script)).as(Files.readString(directory.resolve("shell.out"))).isZero();
    }

    private int shell(String script) throws Exception {
        return new ProcessBuilder("sh", "-ec", KEY_TYPES + script)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("shell.out").toFile())
                .start()
                .waitFor();
    }

    private static final class NodeFlags {
        @Mixin SecurityOptions security = new SecurityOptions();
    }
}
