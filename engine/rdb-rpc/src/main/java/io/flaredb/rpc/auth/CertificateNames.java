package io.flaredb.rpc.auth;

import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import javax.naming.InvalidNameException;
import javax.naming.ldap.LdapName;

/** Reads the names of a certificate's subject. */
final class CertificateNames {
    private static final Integer DNS_NAME = 2;

    private CertificateNames() {}

    /** Returns the common name, or an empty string if the subject has none or several. */
    static String commonName(X509Certificate certificate) {
        try {
            List<Object> names =
                    new LdapName(certificate.getSubjectX500Principal().getName())
                            .getRdns().stream()
                                    .filter(rdn -> rdn.getType().equalsIgnoreCase("CN"))
                                    .map(rdn -> rdn.getValue())
                                    .toList();
            return names.size() == 1 && names.getFirst() instanceof String name ? name : "";
        } catch (InvalidNameException e) {
            return "";
        }
    }

    /** Returns the DNS names among the subject alternative names. */
    static Stream<String> dnsNames(X509Certificate certificate) {
        try {
            Collection<List<?>> names = certificate.getSubjectAlternativeNames();
            return names == null
                    ? Stream.empty()
                    : names.stream()
                            .filter(name -> DNS_NAME.equals(name.getFirst()))
                            .map(name -> String.valueOf(name.get(1)));
        } catch (CertificateParsingException e) {
            return Stream.empty();
        }
    }
}
