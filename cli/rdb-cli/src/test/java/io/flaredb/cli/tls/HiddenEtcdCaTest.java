package io.flaredb.cli.tls;

import static io.flaredb.testcerts.TestCertificates.certify;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.cert.CertificateAuthority;
import io.flaredb.cert.CertificateAuthority.Validity;
import io.flaredb.cert.CertifiedKey;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The CAs of a key space are grandchildren of the cluster's CA, which no server's files show. */
class HiddenEtcdCaTest {
    private static final Validity VALIDITY = Validity.of(Duration.ofDays(1));
    private static final List<String> HOSTS = List.of("127.0.0.1");

    private final CertificateAuthority clusterCa = CertificateAuthority.create(VALIDITY);
    private final CertificateAuthority middle = CertificateAuthority.create(VALIDITY);
    private final CertificateAuthority firstCa = CertificateAuthority.create(VALIDITY);
    private final CertificateAuthority secondCa = CertificateAuthority.create(VALIDITY);
    private final Path directory;

    HiddenEtcdCaTest(@TempDir Path directory) {
        this.directory = directory;
    }

    @Test
    void serversWithoutTheOptionRejectEveryCaThatAKeySpaceHasTrusted() throws Exception {
        trust("cluster", clusterCa);
        write("node", clusterCa.issueNode(HOSTS, VALIDITY));
        write("admin", middle.issueClient("root", VALIDITY), certify(clusterCa, middle));
        write(
                "first",
                firstCa.issueClient("root", VALIDITY),
                certify(middle, firstCa),
                certify(clusterCa, middle));
        write(
                "second",
                secondCa.issueNode(HOSTS, VALIDITY),
                certify(middle, secondCa),
                certify(clusterCa, middle));
        trust("etcd", firstCa);
        write("etcd", firstCa.issueNode(HOSTS, VALIDITY));

        try (InProcessDaemon dev =
                        start(
                                "dev",
                                "--pd-addr=127.0.0.1:0",
                                "--etcd-addr=127.0.0.1:0",
                                "--etcd-trusted-ca-file=" + file("etcd.ca"),
                                "--etcd-cert-file=" + file("etcd.crt"),
                                "--etcd-key-file=" + file("etcd.key"));
                InProcessDaemon server = start("server", "--endpoints=" + dev.ready("pd"))) {
            String store = server.ready("ready:");
            await().atMost(InProcessDaemon.DEADLINE).until(() -> !accepts(store, "first"));
            assertThat(accepts(store, "second")).isTrue();

            trust("etcd", secondCa);

            await().atMost(InProcessDaemon.DEADLINE).until(() -> !accepts(store, "second"));
            assertAcceptsOnlyTheAdmin(store);
            assertAcceptsOnlyTheAdmin(dev.ready("pd"));
        }

        try (InProcessDaemon dev = start("dev", "--pd-addr=127.0.0.1:0")) {
            assertAcceptsOnlyTheAdmin(dev.ready("pd"));

            trust("cluster", clusterCa, firstCa);

            assertThat(accepts(dev.ready("pd"), "first")).isTrue();
            assertThat(accepts(dev.ready("pd"), "second")).isFalse();
        }
    }

    private void assertAcceptsOnlyTheAdmin(String address) {
        assertThat(List.of("admin", "first", "second"))
                .filteredOn(client -> accepts(address, client))
                .containsExactly("admin");
    }

    private boolean accepts(String address, String client) {
        return OneShotCall.start(
                        HostAndPort.parse(address),
                        TlsFiles.load(
                                        file("cluster.ca"),
                                        file(client + ".crt"),
                                        file(client + ".key"))
                                .channelCredentials(),
                        HealthGrpc.getCheckMethod(),
                        HealthCheckRequest.getDefaultInstance(),
                        InProcessDaemon.DEADLINE)
                .status()
                .isOk();
    }

    private InProcessDaemon start(String command, String... options) {
        Stream<String> common =
                Stream.of(
                        command,
                        "--data-dir=" + file(command),
                        "--addr=127.0.0.1:0",
                        "--http-addr=off",
                        "--tls-ca=" + file("cluster.ca"),
                        "--tls-cert=" + file("node.crt"),
                        "--tls-key=" + file("node.key"));
        return InProcessDaemon.start(
                Stream.concat(common, Stream.of(options)).toArray(String[]::new));
    }

    private void write(String name, CertifiedKey issued, X509Certificate... further)
            throws IOException {
        new CertifiedKey(
                        Stream.concat(issued.chain().stream(), Stream.of(further)).toList(),
                        issued.key())
                .write(file(name + ".crt"), file(name + ".key"));
    }

    private void trust(String name, CertificateAuthority... authorities) throws IOException {
        CertifiedKey.writeCertificates(
                file(name + ".ca"),
                Stream.of(authorities).map(ca -> ca.signer().certificate()).toList());
    }

    private Path file(String name) {
        return directory.resolve(name);
    }
}
