package io.flaredb.rpc;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TlsFilesTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private final Path directory;
    private final TestCertificates certificates;

    TlsFilesTest(@TempDir Path directory) {
        this.directory = directory;
        certificates = new TestCertificates(directory.resolve("certs"));
    }

    @Test
    void keepsThePreviousVersionUntilTheFilesAreUsable() throws Exception {
        Identity node = certificates.node();
        Identity next = certificates.node();
        X509Certificate first = node.certificate();
        TlsFiles files = node.load();
        String text = Files.readString(next.cert());

        Files.delete(node.cert());
        assertThat(files.reload().chain()).containsExactly(first);
        for (String content : List.of("", text.substring(0, text.length() / 2), text, text)) {
            Files.writeString(node.cert(), content); // the key is still the old one
            assertThat(files.reload().chain()).containsExactly(first);
        }
        assertThat(files.failedReloads()).as("one for each distinct problem").isEqualTo(4);

        Files.write(node.key(), Files.readAllBytes(next.key()));
        assertThat(files.reload().chain()).containsExactly(next.certificate());
        assertThat(files.isStale()).isFalse();

        certificates.renew(node, Duration.ofMinutes(-1));
        assertThat(files.reload().chain()).containsExactly(next.certificate());
        assertThat(files.reloads()).isOne();
    }

    @Test
    void dropsARemovedCaAlthoughTheFilesAreUnusable() throws Exception {
        Identity node = certificates.node();
        TlsFiles files = node.load();
        X509Certificate[] oldRoot = {certificates.client("root").certificate()};
        certificates.addCa();
        X509Certificate[] newRoot = {certificates.client("root").certificate()};
        assertThat(trusts(files, oldRoot)).isTrue();

        Files.writeString(node.key(), "");
        certificates.removeOldCas();

        assertThat(List.of(trusts(files, oldRoot), trusts(files, newRoot)))
                .containsExactly(false, true);
        assertThat(files.isStale()).isTrue();
        certificates.renew(node);
        assertThat(files.reload().chain()).containsExactly(node.certificate());
        assertThat(files.isStale()).isFalse();
    }

    @Test
    void keepsItsCasIfAnUnusableVersionHasNoneOfThem() throws Exception {
        Identity node = certificates.node();
        TlsFiles files = node.load();
        X509Certificate[] root = {certificates.client("root").certificate()};

        Files.writeString(node.key(), "");
        Files.write(node.ca(), Files.readAllBytes(certificates.foreign().ca()));

        assertThat(trusts(files, root)).isTrue();
        assertThat(files.isStale()).isTrue();
    }

    private static boolean trusts(TlsFiles files, X509Certificate[] chain) {
        try {
            files.reload().trustManager().checkClientTrusted(chain, "UNKNOWN");
            return true;
        } catch (CertificateException e) {
            return false;
        }
    }

    /** Kubernetes updates a mounted secret by replacing a symbolic link to a directory. */
    @Test
    void followsAReplacedSymbolicLink() throws Exception {
        Path link = directory.resolve("..data");
        publish(certificates.node(), "first", link);
        TlsFiles files =
                TlsFiles.load(certificates.ca(), link.resolve("tls.pem"), link.resolve("tls.pem"));
        Identity next = certificates.node();

        publish(next, "second", link);

        assertThat(files.reload().chain()).containsExactly(next.certificate());
    }

    private void publish(Identity identity, String version, Path link) throws Exception {
        Path target = Files.createDirectory(directory.resolve(version));
        Files.writeString(
                target.resolve("tls.pem"),
                Files.readString(identity.key()) + Files.readString(identity.cert()));
        Files.move(Files.createSymbolicLink(directory.resolve("new"), target), link, ATOMIC_MOVE);
    }

    @Tag("full")
    @ParameterizedTest
    @ValueSource(
            strings = {
                "genrsa -traditional 2048",
                "genpkey -algorithm RSA",
                "ecparam -name prime256v1 -genkey",
                "ecparam -name secp384r1 -genkey -noout"
            })
    void acceptsAChainAndKeysFromOpenssl(String generateKey) throws Exception {
        openssl("openssl " + generateKey + " > leaf.key");
        openssl(
                """
                openssl req -x509 -newkey rsa:2048 -nodes -keyout root.key -subj /CN=root -out root.crt
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key \\
                    -subj /CN=intermediate -CA root.crt -CAkey root.key -out ca.crt
                openssl req -x509 -key leaf.key -subj /O=Example/CN=db -CA ca.crt -CAkey ca.key -text \\
                    -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 -out leaf.crt
                cat ca.crt >> leaf.crt
                """);

        try (RpcServer server =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        loadLeaf().serverCredentials(),
                        List.of(),
                        DEADLINE)) {
            Status status =
                    OneShotCall.start(
                                    server.address(),
                                    TlsFiles.load(
                                                    directory.resolve("ca.crt"),
                                                    directory.resolve("leaf.crt"),
                                                    directory.resolve("leaf.key"))
                                            .channelCredentials(),
                                    HealthGrpc.getCheckMethod(),
                                    HealthCheckRequest.getDefaultInstance(),
                                    DEADLINE)
                            .status();
            assertThat(status).isEqualTo(Status.OK);
        }

        openssl(
                "openssl pkey -in leaf.key -aes128 -passout pass:secret -out encrypted; mv encrypted leaf.key");
        assertThatThrownBy(this::loadLeaf).hasMessageContaining("is encrypted");
    }

    private TlsFiles loadLeaf() {
        return TlsFiles.load(
                directory.resolve("root.crt"),
                directory.resolve("leaf.crt"),
                directory.resolve("leaf.key"));
    }

    private void openssl(String script) throws Exception {
        Path log = directory.resolve("openssl.out");
        int exitCode =
                new ProcessBuilder("sh", "-ec", script)
                        .directory(directory.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(log.toFile())
                        .start()
                        .waitFor();
        assumeTrue(
                exitCode != 127 || Boolean.getBoolean("flaredb.it.strict"),
                "openssl is not installed");
        assertThat(exitCode).as(Files.readString(log)).isZero();
    }
}
