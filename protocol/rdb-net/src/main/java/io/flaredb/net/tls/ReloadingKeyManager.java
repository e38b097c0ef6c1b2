package io.flaredb.net.tls;

import java.net.Socket;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;

/**
 * Presents the newest certificate in each handshake. Every version has its own alias, so that a
 * reload during a handshake cannot pair one version's certificate with another version's key.
 * Thread-safe.
 */
final class ReloadingKeyManager extends X509ExtendedKeyManager {
    private static final int RETAINED_VERSIONS = 4;

    private final Supplier<TlsMaterial> newest;

    // Guarded by this. The oldest version comes first.
    private final Map<String, TlsMaterial> versions = new LinkedHashMap<>();
    private long version;

    ReloadingKeyManager(Supplier<TlsMaterial> newest) {
        this.newest = newest;
    }

    /** Returns whether this process has presented the certificate in a recent handshake. */
    synchronized boolean hasPresented(X509Certificate certificate) {
        return versions.values().stream().anyMatch(each -> each.chain().get(0).equals(certificate));
    }

    /**
     * Ignores the issuers that the peer asks for. A certificate from another CA then fails the
     * handshake instead of being silently omitted.
     */
    private synchronized @Nullable String choose(String... keyTypes) {
        TlsMaterial material = newest.get();
        PrivateKey key = material.key();
        for (String keyType : keyTypes) {
            // TLS 1.2 appends the CA's key type, as in EC_RSA.
            if (key != null && keyType.split("_")[0].equals(key.getAlgorithm())) {
                if (versions.get(Long.toString(version)) != material) {
                    versions.put(Long.toString(++version), material);
                    versions.remove(Long.toString(version - RETAINED_VERSIONS));
                }
                return Long.toString(version);
            }
        }
        return null;
    }

    @Override
    public synchronized X509Certificate @Nullable [] getCertificateChain(String alias) {
        TlsMaterial material = versions.get(alias);
        return material == null ? null : material.chain().toArray(X509Certificate[]::new);
    }

    @Override
    public synchronized @Nullable PrivateKey getPrivateKey(String alias) {
        TlsMaterial material = versions.get(alias);
        return material == null ? null : material.key();
    }

    @Override
    public @Nullable String chooseEngineClientAlias(
            String[] keyTypes, Principal[] issuers, SSLEngine engine) {
        return choose(keyTypes);
    }

    @Override
    public @Nullable String chooseEngineServerAlias(
            String keyType, Principal[] issuers, SSLEngine engine) {
        return choose(keyType);
    }

    @Override
    public @Nullable String chooseClientAlias(
            String[] keyTypes, Principal[] issuers, Socket socket) {
        return choose(keyTypes);
    }

    @Override
    public @Nullable String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
        return choose(keyType);
    }

    @Override
    public String @Nullable [] getClientAliases(String keyType, Principal[] issuers) {
        return getServerAliases(keyType, issuers);
    }

    @Override
    public String @Nullable [] getServerAliases(String keyType, Principal[] issuers) {
        String alias = choose(keyType);
        return alias == null ? null : new String[] {alias};
    }
}
