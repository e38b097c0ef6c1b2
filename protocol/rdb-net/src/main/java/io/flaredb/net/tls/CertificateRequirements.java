package io.flaredb.net.tls;

import java.nio.file.Path;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.PublicKey;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECPublicKey;
import java.security.interfaces.RSAPublicKey;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.ECParameterSpec;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Checks the key type, the usages and the CAs of a process's own certificate. The checks need no
 * handshake, so they do not delay a short-lived client. They throw {@link TlsFileException}.
 */
public final class CertificateRequirements {
    /** The key types that BoringSSL, the JDK, OpenSSL and Go all accept by default. */
    public static final String SUPPORTED_KEYS =
            "the supported key types are RSA with 2048 to 8192 bits, and EC on the curve P-256 or P-384";

    private static final Pattern SIGNATURES =
            Pattern.compile("(?i)SHA(256|384|512)with(RSA|ECDSA)|RSASSA-PSS");
    private static final int MIN_RSA_BITS = 2048;
    private static final int MAX_RSA_BITS = 8192;
    private static final int DIGITAL_SIGNATURE = 0;
    private static final String SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
    private static final String CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";
    private static final String ANY_USAGE = "2.5.29.37.0";

    private CertificateRequirements() {}

    static void checkKey(Path file, X509Certificate certificate) {
        checkKeyType(file, certificate.getPublicKey());
        boolean[] usages = certificate.getKeyUsage();
        if (usages != null && !usages[DIGITAL_SIGNATURE]) {
            throw invalid(file, "lacks the key usage digitalSignature; issue one with that usage");
        }
    }

    /** Checks that the certificate can authenticate a client. Every node is also a client. */
    static void checkClient(Path file, X509Certificate certificate) {
        checkExtendedUsage(file, certificate, CLIENT_AUTH, "clientAuth");
    }

    /**
     * Checks that a certificate that {@link TlsFiles} has loaded can also authenticate a server.
     */
    public static void checkServer(Path file, X509Certificate certificate) {
        checkExtendedUsage(file, certificate, SERVER_AUTH, "serverAuth");
    }

    /** Checks the signatures and the CA keys of a chain, up to its first trusted CA. */
    static void checkIssuers(
            Path file, List<X509Certificate> chain, List<X509Certificate> trusted) {
        for (X509Certificate certificate : chain) {
            // A cross-certificate of a trusted CA has the same key.
            PublicKey key = certificate.getPublicKey();
            if (trusted.stream().anyMatch(ca -> ca.getPublicKey().equals(key))) {
                return;
            }
            if (!SIGNATURES.matcher(certificate.getSigAlgName()).matches()) {
                throw invalid(
                        file,
                        "has a signature of type %s from '%s'; use a CA that signs with RSA or ECDSA, and SHA-256, SHA-384 or SHA-512; %s"
                                .formatted(
                                        certificate.getSigAlgName(),
                                        certificate.getIssuerX500Principal(),
                                        SUPPORTED_KEYS));
            }
            if ((key instanceof RSAPublicKey rsa && rsa.getModulus().bitLength() < MIN_RSA_BITS)
                    || (key instanceof ECPublicKey ec
                            && Stream.of("secp256r1", "secp384r1", "secp521r1")
                                    .noneMatch(curve -> isOnCurve(ec, curve)))) {
                throw invalid(
                        file,
                        "contains the CA '%s', whose key is not supported; %s"
                                .formatted(certificate.getSubjectX500Principal(), SUPPORTED_KEYS));
            }
        }
    }

    private static void checkKeyType(Path file, PublicKey key) {
        String type = key.getAlgorithm();
        if (key instanceof RSAPublicKey rsa && type.equals("RSA")) {
            int bits = rsa.getModulus().bitLength();
            if (bits >= MIN_RSA_BITS && bits <= MAX_RSA_BITS) {
                return;
            }
            type = "RSA with " + bits + " bits";
        } else if (key instanceof ECPublicKey ec) {
            if (isOnCurve(ec, "secp256r1") || isOnCurve(ec, "secp384r1")) {
                return;
            }
            type = "EC on the curve " + ec.getParams();
        }
        throw invalid(file, "has a key of type " + type + "; " + SUPPORTED_KEYS);
    }

    private static boolean isOnCurve(ECPublicKey key, String name) {
        try {
            AlgorithmParameters named = AlgorithmParameters.getInstance("EC");
            named.init(new ECGenParameterSpec(name));
            return named.getParameterSpec(ECParameterSpec.class)
                    .getCurve()
                    .equals(key.getParams().getCurve());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the JVM does not support the curve " + name, e);
        }
    }

    private static void checkExtendedUsage(
            Path file, X509Certificate certificate, String oid, String name) {
        List<String> usages;
        try {
            usages = certificate.getExtendedKeyUsage();
        } catch (CertificateParsingException e) {
            throw new TlsFileException(
                    file + " contains a malformed certificate: " + e.getMessage(), e);
        }
        if (usages != null && !usages.contains(ANY_USAGE) && !usages.contains(oid)) {
            throw invalid(
                    file,
                    "lacks the extended key usage %s; a client needs clientAuth, and a node needs both serverAuth and clientAuth"
                            .formatted(name));
        }
    }

    private static TlsFileException invalid(Path file, String problem) {
        return new TlsFileException("certificate " + file + " " + problem);
    }
}
