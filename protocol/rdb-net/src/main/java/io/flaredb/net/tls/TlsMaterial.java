package io.flaredb.net.tls;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Date;
import java.util.List;
import javax.net.ssl.CertPathTrustManagerParameters;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/** One parsed version of the files of a {@link TlsFiles}. Immutable. */
public final class TlsMaterial {
    static final long MAX_IGNORED_SKEW_MILLIS = 1_000;

    private final InstantSource clock;
    private final boolean isClient;
    private final List<PemFile> files;
    private final List<X509Certificate> authorities;
    private final List<X509Certificate> chain;
    private final CaFamily family;
    private final @Nullable PrivateKey key;
    private final X509ExtendedTrustManager trustManager;

    /** Parses the CA file, optionally followed by the certificate file and the key file. */
    TlsMaterial(List<PemFile> files, InstantSource clock, boolean isClient) {
        this.isClient = isClient;
        this.clock = clock;
        this.files = files;
        this.authorities = files.get(0).certificates();
        this.chain = files.size() > 1 ? files.get(1).certificates() : List.of();
        if (!chain.isEmpty()) {
            CertificateRequirements.checkKey(files.get(1).path(), chain.get(0));
            if (isClient) {
                CertificateRequirements.checkClient(files.get(1).path(), chain.get(0));
            } else {
                CertificateRequirements.checkServer(files.get(1).path(), chain.get(0));
            }
            CertificateRequirements.checkIssuers(files.get(1).path(), chain, authorities);
        }
        this.family = new CaFamily(authorities, chain);
        this.key = files.size() > 1 ? files.get(2).privateKeyOf(files.get(1)) : null;
        this.trustManager = trustManagerAt(null);
    }

    /** Copies a version with fewer CAs. No contents of the files correspond to the copy. */
    TlsMaterial(TlsMaterial previous, List<X509Certificate> authorities) {
        this.isClient = previous.isClient;
        this.clock = previous.clock;
        this.files = List.of();
        this.authorities = authorities;
        this.chain = previous.chain;
        this.family = previous.family;
        this.key = previous.key;
        this.trustManager = trustManagerAt(null);
    }

    /** Returns the trusted CA certificates. */
    public List<X509Certificate> authorities() {
        return authorities;
    }

    /** Returns this process's certificate and its intermediate CAs, or an empty list. */
    public List<X509Certificate> chain() {
        return chain;
    }

    /**
     * Returns a trust manager that trusts exactly the {@link #authorities}. Use it only once,
     * because it may be fixed to the current time.
     */
    public X509ExtendedTrustManager trustManager() {
        long now = clock.millis();
        return Math.abs(now - System.currentTimeMillis()) <= MAX_IGNORED_SKEW_MILLIS
                ? trustManager
                : trustManagerAt(Instant.ofEpochMilli(now));
    }

    /** Returns the clock by which certificates expire. */
    public InstantSource clock() {
        return clock;
    }

    CaFamily family() {
        return family;
    }

    @Nullable PrivateKey key() {
        return key;
    }

    /** Parses a later version of the files. */
    TlsMaterial withFiles(List<PemFile> changed) {
        return new TlsMaterial(changed, clock, isClient);
    }

    List<PemFile> files() {
        return files;
    }

    /** Creates a trust manager that validates at a time, or by the system clock if it is null. */
    private X509ExtendedTrustManager trustManagerAt(@Nullable Instant time) {
        try {
            KeyStore store = KeyStore.getInstance("PKCS12");
            store.load(null, null);
            for (int i = 0; i < authorities.size(); i++) {
                store.setCertificateEntry("ca" + i, authorities.get(i));
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            if (time == null) {
                factory.init(store);
            } else {
                PKIXBuilderParameters parameters = new PKIXBuilderParameters(store, null);
                // The JDK's default for TLS, which explicit parameters do not inherit.
                parameters.setRevocationEnabled(
                        Boolean.getBoolean("com.sun.net.ssl.checkRevocation"));
                parameters.setDate(Date.from(time));
                factory.init(new CertPathTrustManagerParameters(parameters));
            }
            return (X509ExtendedTrustManager) factory.getTrustManagers()[0];
        } catch (GeneralSecurityException | IOException e) {
            throw new IllegalStateException("the JVM does not support PKIX validation", e);
        }
    }
}
