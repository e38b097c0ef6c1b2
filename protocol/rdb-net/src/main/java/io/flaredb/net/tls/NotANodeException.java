package io.flaredb.net.tls;

import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;

/** Fails a node's TLS handshake with a server whose trusted certificate is not a node's. */
public final class NotANodeException extends CertificateException {
    private static final long serialVersionUID = 1L;

    NotANodeException(X509Certificate certificate) {
        super(
                "the server's certificate is not a node certificate: its subject is '%s'; if the server belongs to the cluster, list its common name or a DNS name in --tls-node-names"
                        .formatted(certificate.getSubjectX500Principal())
                        .replaceAll("\\p{Cntrl}", "?"));
    }
}
