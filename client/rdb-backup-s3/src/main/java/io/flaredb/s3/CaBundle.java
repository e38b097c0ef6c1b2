package io.flaredb.s3;

import io.flaredb.client.RequestRejectedException;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.Optional;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** A file of trusted CAs. The Java SDK ignores the standard settings that name it. */
record CaBundle(String setting, String file) {
    static Optional<CaBundle> of(AwsSettings settings) {
        String variable = System.getenv("AWS_CA_BUNDLE");
        return variable != null && !variable.isEmpty()
                ? Optional.of(new CaBundle("AWS_CA_BUNDLE", variable))
                : settings.property("ca_bundle")
                        .filter(file -> !file.isEmpty())
                        .map(file -> new CaBundle("the profile's ca_bundle", file));
    }

    TrustManager[] trustManagers() {
        try (InputStream in = new FileInputStream(file)) {
            KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
            trusted.load(null, null);
            for (Certificate ca :
                    CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                trusted.setCertificateEntry("ca-" + trusted.size(), ca);
            }
            if (trusted.size() == 0) {
                throw new CertificateException("it is empty");
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(trusted);
            return factory.getTrustManagers();
        } catch (IOException | GeneralSecurityException e) {
            throw new RequestRejectedException(
                    "%s is \"%s\"; it must be a file of PEM certificates: %s"
                            .formatted(setting, file, e.getMessage()),
                    e);
        }
    }
}
