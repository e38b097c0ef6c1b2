package io.flaredb.node.tls;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.tls.TlsFiles;
import io.flaredb.testcerts.TestCertificates;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.InstantSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DedicatedCertificateCheckTest {
    @Test
    void clusterCannotStartToTrustTheCaOfAKeySpace(@TempDir Path directory) throws IOException {
        TestCertificates certificates = new TestCertificates(directory);
        TlsFiles cluster = certificates.node().load();
        var etcd = new TestCertificates(directory.resolve("etcd")).server("etcd");
        var unused =
                new DedicatedCertificateCheck(etcd.ca(), etcd.cert(), cluster)
                        .load(etcd.key(), InstantSource.system());

        Files.write(certificates.ca(), Files.readAllBytes(etcd.ca()), StandardOpenOption.APPEND);

        assertThat(cluster.reload().authorities()).hasSize(1);
        assertThat(cluster.isStale()).isTrue();
    }
}
