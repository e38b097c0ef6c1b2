package io.flaredb.node.tls;

import com.google.common.base.Throwables;
import com.google.common.net.InetAddresses;
import io.flaredb.net.tls.CertificateRequirements;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.net.tls.TlsMaterial;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Rejects TLS files with which other nodes would reject this one. It runs at startup and before
 * each reload, so that a wrong file never replaces a working one.
 *
 * @param hosts the advertised hosts
 */
public record NodeCertificateCheck(
        Path caFile, Path certificateFile, List<String> hosts, Predicate<X509Certificate> isNode)
        implements Consumer<TlsMaterial> {

    private static final int DNS_NAME = 2;
    private static final int IP_ADDRESS = 7;

    /** The authentication type that TLS 1.3 passes to a trust manager. */
    private static final String TLS_1_3 = "UNKNOWN";

    @Override
    public void accept(TlsMaterial material) {
        X509Certificate leaf = material.chain().getFirst();
        TlsFiles.checkValidity(certificateFile, List.of(leaf), material.clock().instant());
        if (!isNode.test(leaf)) {
            throw invalid(
                    "is not a node certificate: its subject is '%s'; use one from 'flaredb cert create-node', or list its common name or a DNS name in --tls-node-names"
                            .formatted(leaf.getSubjectX500Principal()));
        }
        CertificateRequirements.checkServer(certificateFile, leaf);
        try {
            checkHosts(leaf);
            X509Certificate[] chain = material.chain().toArray(X509Certificate[]::new);
            material.trustManager().checkServerTrusted(chain, TLS_1_3);
            material.trustManager().checkClientTrusted(chain, TLS_1_3);
        } catch (CertificateException e) {
            throw invalid(
                    "from '%s' cannot be verified with %s (%s); add the CA to that file, or append the intermediate CAs to the certificate"
                            .formatted(
                                    leaf.getIssuerX500Principal(),
                                    caFile,
                                    Throwables.getRootCause(e).getMessage()));
        }
    }

    private void checkHosts(X509Certificate leaf) throws CertificateParsingException {
        Collection<List<?>> all = leaf.getSubjectAlternativeNames();
        List<List<?>> names =
                all == null
                        ? List.of()
                        : all.stream()
                                .filter(name ->
                                        name.getFirst().equals(DNS_NAME)
                                                || name.getFirst().equals(IP_ADDRESS))
                                .toList();
        for (String host : hosts) {
            if (names.stream()
                    .noneMatch(name ->
                            matches(host, (Integer) name.getFirst(), (String) name.get(1)))) {
                throw invalid(
                        "is not valid for the advertised host %s; its subject alternative names are %s; issue a certificate for that host, or change --advertise-addr"
                                .formatted(host, names.stream().map(name -> name.get(1)).toList()));
            }
        }
    }

    private static boolean matches(String host, int type, String name) {
        if (InetAddresses.isInetAddress(host)) {
            return type == IP_ADDRESS
                    && InetAddresses.isInetAddress(name)
                    && InetAddresses.forString(host).equals(InetAddresses.forString(name));
        }
        String dnsName = host.replaceFirst("\\.$", "");
        return type == DNS_NAME
                && (name.equalsIgnoreCase(dnsName)
                        || name.equalsIgnoreCase(dnsName.replaceFirst("^[^.]+\\.", "*.")));
    }

    private TlsFileException invalid(String problem) {
        return new TlsFileException("certificate " + certificateFile + " " + problem);
    }
}
