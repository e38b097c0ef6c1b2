package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.flaredb.client.RequestRejectedException;
import java.io.ByteArrayInputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** The trusted CAs of a file. The Java SDK ignores the standard settings that name it. */
record CaBundle(List<Certificate> certificates) {
    /** Far above the bundle of all public CAs. */
    private static final int MAX_BYTES = 64 << 20;

    private static final Pattern PRIVATE_KEY =
            Pattern.compile(
                    "(?s)-----BEGIN ([A-Z ]*PRIVATE KEY|EC PARAMETERS)-----.*?-----END \\1-----");

    static Optional<CaBundle> of(AwsSettings settings) {
        String variable = System.getenv("AWS_CA_BUNDLE");
        return variable != null && !variable.isEmpty()
                ? Optional.of(read("AWS_CA_BUNDLE", variable))
                : settings.property("ca_bundle")
                        .filter(file -> !file.isEmpty())
                        .map(file -> read("the profile's ca_bundle", file));
    }

    private static CaBundle read(String setting, String file) {
        try (InputStream content = new FileInputStream(file)) {
            String text = new String(content.readNBytes(MAX_BYTES), ISO_8859_1);
            var in =
                    new ByteArrayInputStream(
                            PRIVATE_KEY.matcher(text).replaceAll("").getBytes(ISO_8859_1));
            List<Certificate> certificates =
                    List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(in));
            if (certificates.isEmpty()) {
                throw new CertificateException("it is empty");
            }
            return new CaBundle(certificates);
        } catch (IOException | CertificateException e) {
            throw new RequestRejectedException(
                    "%s is \"%s\"; it must be a file of PEM certificates: %s"
                            .formatted(setting, file, e.getMessage()),
                    e);
        }
    }

    TrustManager[] trustManagers() {
        try {
            KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
            trusted.load(null, null);
            for (Certificate ca : certificates) {
                trusted.setCertificateEntry("ca-" + trusted.size(), ca);
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(trusted);
            return factory.getTrustManagers();
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalStateException("the JVM does not support TLS", e);
        }
    }
}
