package io.flaredb.net.tls;

import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import java.security.GeneralSecurityException;
import java.security.PublicKey;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECPublicKey;
import java.security.interfaces.RSAPublicKey;
import java.util.ArrayList;
import java.util.List;

/**
 * Some trusted CAs and their known descendants. A CA is identified by its key, because
 * cross-signing gives one key several certificates. Immutable.
 */
public final class CaFamily {
    private final List<X509Certificate> members;

    /**
     * Creates the family of some CAs.
     *
     * @param known the certificates among which to find descendants, in any order
     */
    public CaFamily(List<X509Certificate> authorities, List<X509Certificate> known) {
        members = new ArrayList<>(authorities);
        for (int i = 0; i < members.size(); i++) {
            for (X509Certificate other : known) {
                if (other.getBasicConstraints() >= 0
                        && !contains(other)
                        && isSignedBy(other, members.get(i))) {
                    members.add(other);
                }
            }
        }
    }

    /** Returns one certificate for each CA of the family. */
    public List<X509Certificate> members() {
        return List.copyOf(members);
    }

    /** Returns whether a certificate has the key of a member. */
    public boolean contains(X509Certificate certificate) {
        return members.stream().map(CaFamily::keyOf).anyMatch(keyOf(certificate)::equals);
    }

    /**
     * Returns the fingerprint of a certificate's key, in 64 hexadecimal digits. It ignores the
     * encoding, of which one key can have several.
     */
    static String keyOf(X509Certificate certificate) {
        PublicKey key = certificate.getPublicKey();
        Hasher hasher = Hashing.sha256().newHasher();
        if (key instanceof RSAPublicKey rsa) {
            hasher.putBytes(rsa.getModulus().toByteArray());
        } else if (key instanceof ECPublicKey ec) {
            hasher.putBytes(ec.getW().getAffineX().toByteArray());
        } else {
            hasher.putBytes(key.getEncoded());
        }
        return hasher.hash().toString();
    }

    private static boolean isSignedBy(X509Certificate certificate, X509Certificate issuer) {
        try {
            certificate.verify(issuer.getPublicKey());
            return true;
        } catch (GeneralSecurityException e) {
            return false;
        }
    }
}
