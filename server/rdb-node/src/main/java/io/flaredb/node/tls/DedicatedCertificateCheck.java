package io.flaredb.node.tls;

import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.net.tls.TlsMaterial;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.time.InstantSource;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Checks the TLS files of a port with its own CA, at startup and before each reload. The cluster
 * must not trust that CA, because its certificates could then name a user or a node.
 *
 * @param cluster the node's files, or null if it has no TLS
 */
public record DedicatedCertificateCheck(
        Path caFile, Path certificateFile, @Nullable TlsFiles cluster)
        implements Consumer<TlsMaterial> {
    @Override
    public void accept(TlsMaterial material) {
        TlsFiles.checkValidity(
                certificateFile, List.of(material.chain().getFirst()), material.clock().instant());
        if (cluster != null) {
            checkSeparate(material, cluster.current().authorities());
        }
    }

    /** Loads the port's files. From then on, the cluster's files cannot add its CA either. */
    public TlsFiles load(Path keyFile, InstantSource clock) {
        TlsFiles files = TlsFiles.loadServer(caFile, certificateFile, keyFile, clock, this);
        if (cluster != null) {
            cluster.addCheck(next -> checkSeparate(files.current(), next.authorities()));
        }
        return files;
    }

    private void checkSeparate(TlsMaterial material, List<X509Certificate> trusted) {
        for (X509Certificate ca : material.authorities()) {
            if (trusted.stream().anyMatch(each -> isTrustedThrough(ca, each))) {
                throw new TlsFileException(
                        "--tls-ca also trusts the CA '%s' in %s, whose certificates would then reach more than one key space; give the cluster its own CA with 'flaredb cert'"
                                .formatted(ca.getSubjectX500Principal(), caFile));
            }
        }
    }

    private static boolean isTrustedThrough(X509Certificate ca, X509Certificate trusted) {
        try {
            ca.verify(trusted.getPublicKey());
            return true;
        } catch (GeneralSecurityException ignored) {
            return ca.getPublicKey().equals(trusted.getPublicKey());
        }
    }
}
