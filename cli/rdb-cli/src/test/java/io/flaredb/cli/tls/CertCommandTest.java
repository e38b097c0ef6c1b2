package io.flaredb.cli.tls;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cert.CertifiedKey;
import io.flaredb.cli.CliRun;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.cert.X509Certificate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CertCommandTest {
    @TempDir Path directory;

    @Test
    void createsCertificatesWithPrivateKeysThatOnlyTheOwnerCanRead() throws Exception {
        assertThat(cert("create-ca").out()).startsWith("created " + directory.resolve("ca.crt"));
        assertThat(cert("create-node db1.example.com,*.db.svc 10.0.0.1 --name db1").exitCode())
                .isZero();
        assertThat(cert("create-client alice -o json").out()).contains("\"subject\":\"CN=alice\"");

        for (String name : new String[] {"ca", "db1", "client.alice"}) {
            read(name).verify(read("ca").getPublicKey());
            assertThat(Files.getPosixFilePermissions(directory.resolve(name + ".key")))
                    .isEqualTo(PosixFilePermissions.fromString("rw-------"));
        }
        assertThat(read("db1").getSubjectAlternativeNames())
                .extracting(name -> (Object) name.get(1))
                .contains("db1.example.com", "*.db.svc", "10.0.0.1", "localhost", "127.0.0.1");
        assertThat(read("db1").getBasicConstraints()).as("cannot issue certificates").isNegative();
    }

    @Test
    void replacesFilesOnlyOnRequestAndNeverTheCa() {
        cert("create-ca");
        cert("create-node db1");
        X509Certificate ca = read("ca");
        X509Certificate first = read("node");

        assertThat(cert("create-ca").err()).contains("ca.crt already exists");
        assertThat(cert("create-node db1").err())
                .contains("node.crt already exists; add --overwrite");
        assertThat(cert("create-node db1 --name ca --overwrite").exitCode()).isEqualTo(2);
        assertThat(read("ca")).isEqualTo(ca);
        assertThat(read("node")).isEqualTo(first);

        assertThat(cert("create-node db1 --overwrite").exitCode()).isZero();
        assertThat(read("node")).isNotEqualTo(first);
    }

    @Test
    void certificateExpiresNoLaterThanItsCa() {
        assertThat(cert("create-client root").err()).contains("run 'flaredb cert create-ca' first");
        cert("create-ca --days 2");
        cert("create-client root");

        assertThat(read("client.root").getNotAfter()).isEqualTo(read("ca").getNotAfter());
    }

    @ParameterizedTest
    @CsvSource({
        "create-client node,         reserved for node certificates",
        "create-client ../alice,     is invalid",
        "create-node db1:2379,       omit the port",
        "create-node 10.0.0.256,     neither an IP address nor a DNS name",
        "create-node db1 --days 0,   between 1 and 36500"
    })
    void rejectsInvalidArguments(String arguments, String message) {
        cert("create-ca");

        CliRun run = cert(arguments);

        assertThat(run.err()).contains(message);
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(directory.toFile().list()).containsExactlyInAnyOrder("ca.crt", "ca.key");
    }

    private CliRun cert(String arguments) {
        return CliRun.words("cert " + arguments, "--dir=" + directory);
    }

    private X509Certificate read(String name) {
        return CertifiedKey.read(directory.resolve(name + ".crt"), directory.resolve(name + ".key"))
                .certificate();
    }
}
