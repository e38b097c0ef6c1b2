package io.flaredb.node.tls;

import io.flaredb.net.tls.CaFamily;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.net.tls.TlsMaterial;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.InstantSource;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Checks the TLS files of a port with its own CA, at startup and before each reload. No CA may be
 * trusted by both the port and the cluster. The port's clients could otherwise name a user or a
 * node, or the cluster's users would own the key space.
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
            checkSeparate(material, cluster.current());
        }
    }

    /** Loads the port's files. From then on, neither side accepts the CAs of the other. */
    public TlsFiles load(Path keyFile, InstantSource clock) {
        TlsFiles files = TlsFiles.loadServer(caFile, certificateFile, keyFile, clock, this);
        if (cluster != null) {
            cluster.addCheck(next -> checkSeparate(files.current(), next));
            cluster.separateFrom(files);
        }
        return files;
    }

    private void checkSeparate(TlsMaterial own, TlsMaterial other) {
        List<X509Certificate> known =
                Stream.of(own.authorities(), own.chain(), other.authorities(), other.chain())
                        .flatMap(List::stream)
                        .toList();
        CaFamily ofCluster = new CaFamily(other.authorities(), known);
        for (X509Certificate ca : new CaFamily(own.authorities(), known).members()) {
            if (ofCluster.contains(ca)) {
                throw new TlsFileException(
                        "--tls-ca also trusts the CA '%s', which is in %s or descends from a CA there, so its certificates would reach more than one key space; give the cluster its own CA with 'flaredb cert'"
                                .formatted(ca.getSubjectX500Principal(), caFile));
            }
        }
    }
}
