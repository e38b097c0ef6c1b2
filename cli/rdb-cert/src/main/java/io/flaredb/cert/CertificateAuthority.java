package io.flaredb.cert;

import java.io.IOException;
import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.regex.Pattern;
import org.bouncycastle.asn1.ASN1OctetString;
import org.bouncycastle.asn1.DERUTF8String;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x500.X500NameBuilder;
import org.bouncycastle.asn1.x500.style.BCStyle;
import org.bouncycastle.asn1.x509.AuthorityKeyIdentifier;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.bouncycastle.util.IPAddress;

/**
 * A certificate authority (CA) that issues node and client certificates with ECDSA P-256 keys.
 * Thread-safe.
 */
public final class CertificateAuthority {
    /** The common name (CN) that identifies a node certificate. */
    public static final String NODE_NAME = "node";

    private static final SecureRandom RANDOM = new SecureRandom();
    private static final int MAX_DNS_NAME_LENGTH = 253;
    private static final Pattern DNS_NAME =
            Pattern.compile(
                    "(\\*\\.)?([A-Za-z0-9][A-Za-z0-9-]*\\.)*[A-Za-z0-9-]*[A-Za-z][A-Za-z0-9-]*");

    /** The period in which a certificate is valid. Certificates store whole seconds. */
    public record Validity(Instant notBefore, Instant notAfter) {
        /** Tolerates machines whose clock is behind the issuer's. */
        private static final Duration CLOCK_SKEW = Duration.ofHours(1);

        /** Returns a period that started an hour ago and ends after the lifetime. */
        public static Validity of(Duration lifetime) {
            Instant now = Instant.now();
            return new Validity(now.minus(CLOCK_SKEW), now.plus(lifetime));
        }
    }

    private final CertifiedKey signer;

    /**
     * Uses an existing root or intermediate CA.
     *
     * @throws IllegalArgumentException if the certificate is not a CA certificate
     */
    public CertificateAuthority(CertifiedKey signer) {
        if (signer.certificate().getBasicConstraints() < 0) {
            throw new IllegalArgumentException("'" + signer + "' is not a CA certificate");
        }
        this.signer = signer;
    }

    /** Creates a root CA. Its name has a random suffix, so that a CA bundle is unambiguous. */
    public static CertificateAuthority create(Validity validity) {
        try {
            KeyPair keys = generateKeys();
            X500Name name = name("FlareDB CA %08x".formatted(RANDOM.nextInt()));
            X509v3CertificateBuilder builder =
                    builder(name, name, keys, validity, /* isCa= */ true);
            return new CertificateAuthority(
                    new CertifiedKey(List.of(sign(builder, keys.getPrivate())), keys.getPrivate()));
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot create a CA certificate", e);
        }
    }

    /** Returns the CA's own certificate and key. */
    public CertifiedKey signer() {
        return signer;
    }

    /**
     * Issues a certificate with which a node accepts and opens connections.
     *
     * @param hosts IP addresses and DNS names; a name may start with the wildcard {@code *.}
     * @throws IllegalArgumentException if a host is invalid
     */
    public CertifiedKey issueNode(List<String> hosts, Validity validity) {
        return issueNode(NODE_NAME, hosts, validity);
    }

    /**
     * Issues a certificate like {@link #issueNode(List, Validity)}, with another common name. It
     * identifies a node only if the cluster lists one of its names as a node name.
     */
    public CertifiedKey issueNode(String commonName, List<String> hosts, Validity validity) {
        return issue(
                commonName,
                hosts.stream().distinct().map(CertificateAuthority::hostName).toList(),
                validity,
                KeyPurposeId.id_kp_serverAuth,
                KeyPurposeId.id_kp_clientAuth);
    }

    /** Issues a certificate that identifies a user. A server cannot use it. */
    public CertifiedKey issueClient(String user, Validity validity) {
        return issue(user, List.of(), validity, KeyPurposeId.id_kp_clientAuth);
    }

    private CertifiedKey issue(
            String commonName, List<GeneralName> hosts, Validity validity, KeyPurposeId... usages) {
        X509Certificate issuer = signer.certificate();
        try {
            KeyPair keys = generateKeys();
            X500Name issuerName =
                    X500Name.getInstance(issuer.getSubjectX500Principal().getEncoded());
            X509v3CertificateBuilder builder =
                    builder(issuerName, name(commonName), keys, validity, /* isCa= */ false)
                            .addExtension(
                                    Extension.extendedKeyUsage,
                                    false,
                                    new ExtendedKeyUsage(usages));
            byte[] issuerKeyId = issuer.getExtensionValue(Extension.subjectKeyIdentifier.getId());
            if (issuerKeyId != null) {
                builder.addExtension(
                        Extension.authorityKeyIdentifier,
                        false,
                        new AuthorityKeyIdentifier(octets(octets(issuerKeyId))));
            }
            if (!hosts.isEmpty()) {
                builder.addExtension(
                        Extension.subjectAlternativeName,
                        false,
                        new GeneralNames(hosts.toArray(GeneralName[]::new)));
            }
            List<X509Certificate> chain = new ArrayList<>(List.of(sign(builder, signer.key())));
            signer.chain().stream()
                    .takeWhile(
                            ca -> !ca.getSubjectX500Principal().equals(ca.getIssuerX500Principal()))
                    .forEach(chain::add);
            return new CertifiedKey(List.copyOf(chain), keys.getPrivate());
        } catch (GeneralSecurityException | IOException | OperatorCreationException e) {
            throw new IllegalStateException("cannot issue a certificate for " + commonName, e);
        }
    }

    private static byte[] octets(byte[] encoded) {
        return ASN1OctetString.getInstance(encoded).getOctets();
    }

    private static GeneralName hostName(String host) {
        if (IPAddress.isValid(host)) {
            return new GeneralName(GeneralName.iPAddress, host);
        }
        if (host.length() > MAX_DNS_NAME_LENGTH || !DNS_NAME.matcher(host).matches()) {
            throw new IllegalArgumentException(
                    "host \"" + host + "\" is neither an IP address nor a DNS name; omit the port");
        }
        return new GeneralName(GeneralName.dNSName, host);
    }

    private static X500Name name(String commonName) {
        return new X500NameBuilder().addRDN(BCStyle.CN, new DERUTF8String(commonName)).build();
    }

    private static KeyPair generateKeys() throws GeneralSecurityException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(new ECGenParameterSpec("secp256r1"), RANDOM);
        return generator.generateKeyPair();
    }

    private static X509v3CertificateBuilder builder(
            X500Name issuer, X500Name subject, KeyPair keys, Validity validity, boolean isCa)
            throws GeneralSecurityException, IOException {
        int usage = isCa ? KeyUsage.keyCertSign | KeyUsage.cRLSign : KeyUsage.digitalSignature;
        return new JcaX509v3CertificateBuilder(
                        issuer,
                        new BigInteger(126, RANDOM).setBit(126),
                        Date.from(validity.notBefore()),
                        Date.from(validity.notAfter()),
                        subject,
                        keys.getPublic())
                .addExtension(
                        Extension.subjectKeyIdentifier,
                        false,
                        new JcaX509ExtensionUtils().createSubjectKeyIdentifier(keys.getPublic()))
                .addExtension(Extension.basicConstraints, true, new BasicConstraints(isCa))
                .addExtension(Extension.keyUsage, true, new KeyUsage(usage));
    }

    private static X509Certificate sign(X509v3CertificateBuilder builder, PrivateKey key)
            throws GeneralSecurityException, OperatorCreationException {
        String algorithm = key.getAlgorithm().equals("RSA") ? "SHA256withRSA" : "SHA256withECDSA";
        return new JcaX509CertificateConverter()
                .getCertificate(builder.build(new JcaContentSignerBuilder(algorithm).build(key)));
    }
}
