package io.flaredb.node.tls;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.testcerts.TestCertificates;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CertificateMonitorTest {
    @Test
    void warnsBeforeACertificateExpires(@TempDir Path directory) {
        TestCertificates certificates = new TestCertificates(directory);
        List<X509Certificate> yearly = List.of(certificates.node().certificate());
        List<X509Certificate> daily =
                List.of(certificates.client("a", Duration.ofDays(1)).certificate());
        Instant now = Instant.now();

        assertThat(CertificateMonitor.expiryWarning(yearly, now.plus(Duration.ofDays(330))))
                .isNull();
        assertThat(
                        requireNonNull(
                                CertificateMonitor.expiryWarning(
                                        yearly, now.plus(Duration.ofDays(340)))))
                .startsWith("certificate 'CN=node' expires at ");
        assertThat(CertificateMonitor.expiryWarning(daily, now)).isNull();
        assertThat(CertificateMonitor.expiryWarning(daily, now.plus(Duration.ofDays(2))))
                .contains("expired at");
    }
}
