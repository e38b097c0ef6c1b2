package io.flaredb.testcerts;

import io.flaredb.cert.CertificateAuthority;
import io.flaredb.cert.CertificateAuthority.Validity;
import io.flaredb.cert.CertifiedKey;
import io.flaredb.net.tls.TlsFiles;
import io.grpc.ChannelCredentials;
import io.grpc.ServerCredentials;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.cert.jcajce.JcaX509CertificateConverter;
import org.bouncycastle.cert.jcajce.JcaX509CertificateHolder;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/**
 * A CA in a directory that issues certificates for tests. Every issued certificate gets its own
 * files, and all share the CA file. Thread-safe.
 *
 * <p>To rotate the CA, call {@link #addCa}, {@link #renew} every identity, and call {@link
 * #removeOldCas}.
 */
public final class TestCertificates {
    private static final Duration LIFETIME = Duration.ofDays(365);
    private static final Duration EXPIRED = Duration.ofMinutes(-1);
    private static final List<String> LOOPBACK = List.of("localhost", "127.0.0.1", "::1");

    /**
     * The files of one node or client.
     *
     * @param name the certificate's common name
     * @param hosts the hosts of a node certificate; empty for a client certificate
     */
    public record Identity(String name, List<String> hosts, Path ca, Path cert, Path key) {
        public TlsFiles load() {
            return TlsFiles.load(ca, cert, key);
        }

        public ChannelCredentials channelCredentials() {
            return load().channelCredentials();
        }

        public ServerCredentials serverCredentials() {
            return load().serverCredentials();
        }

        /** Returns the certificate that is in the file now. */
        public X509Certificate certificate() {
            return CertifiedKey.read(cert, key).certificate();
        }

        /** Returns the command-line options that select these files. */
        public List<String> flags() {
            return List.of("--tls-ca=" + ca, "--tls-cert=" + cert, "--tls-key=" + key);
        }
    }

    private final Path directory;
    private final Path trusted;
    private final List<CertificateAuthority> authorities = new ArrayList<>();
    private int issued;

    /** Creates a CA. The directory is created if necessary. */
    public TestCertificates(Path directory) {
        this(directory, directory.resolve("ca.crt"));
    }

    private TestCertificates(Path directory, Path trusted) {
        this.directory = directory;
        this.trusted = trusted;
        addCa();
    }

    /** Returns the file with the trusted CAs. */
    public Path ca() {
        return trusted;
    }

    /** Returns credentials that trust the CA and present no certificate. */
    public ChannelCredentials anonymous() {
        return TlsFiles.load(trusted).channelCredentials();
    }

    /** Issues a node certificate for localhost, 127.0.0.1 and ::1. */
    public Identity node() {
        return node(LOOPBACK);
    }

    /** Issues a node certificate for exactly these hosts. */
    public Identity node(List<String> hosts) {
        return issue(CertificateAuthority.NODE_NAME, hosts, LIFETIME);
    }

    /** Issues a server certificate with this common name for localhost, 127.0.0.1 and ::1. */
    public Identity server(String commonName) {
        return issue(commonName, LOOPBACK, LIFETIME);
    }

    public Identity client(String user) {
        return client(user, LIFETIME);
    }

    /** Issues a client certificate that expires after the lifetime, rounded down to a second. */
    public Identity client(String user, Duration lifetime) {
        return issue(user, List.of(), lifetime);
    }

    public Identity expiredNode() {
        return issue(CertificateAuthority.NODE_NAME, LOOPBACK, EXPIRED);
    }

    public Identity expiredClient(String user) {
        return client(user, EXPIRED);
    }

    /** Returns a new CA that this one does not trust. Its identities do trust this CA. */
    public synchronized TestCertificates foreign() {
        return new TestCertificates(directory.resolve("foreign-" + ++issued), trusted);
    }

    /** Replaces an identity's files with a new certificate and key from the newest CA. */
    public void renew(Identity identity) {
        renew(identity, LIFETIME);
    }

    /** Renews an identity with a certificate that expires after the lifetime. */
    public synchronized void renew(Identity identity, Duration lifetime) {
        CertificateAuthority newest = authorities.get(authorities.size() - 1);
        Validity validity = Validity.of(lifetime);
        CertifiedKey key =
                identity.hosts().isEmpty()
                        ? newest.issueClient(identity.name(), validity)
                        : newest.issueNode(identity.name(), identity.hosts(), validity);
        try {
            key.write(identity.cert(), identity.key());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Adds a new CA to the CA file. It issues all further certificates. */
    public synchronized void addCa() {
        authorities.add(CertificateAuthority.create(Validity.of(LIFETIME.multipliedBy(10))));
        writeCaFile();
    }

    /** Removes all but the newest CA from the CA file. */
    public synchronized void removeOldCas() {
        authorities.subList(0, authorities.size() - 1).clear();
        writeCaFile();
    }

    /** Returns a CA certificate for the subject's name and key. */
    public static X509Certificate certify(CertificateAuthority issuer, CertificateAuthority subject)
            throws Exception {
        X509Certificate original = subject.signer().certificate();
        return new JcaX509CertificateConverter()
                .getCertificate(
                        new JcaX509v3CertificateBuilder(
                                        issuer.signer().certificate(),
                                        original.getSerialNumber().add(BigInteger.ONE),
                                        original.getNotBefore(),
                                        original.getNotAfter(),
                                        original.getSubjectX500Principal(),
                                        original.getPublicKey())
                                .addExtension(
                                        Extension.basicConstraints,
                                        true,
                                        new BasicConstraints(true))
                                .copyAndAddExtension(
                                        Extension.subjectKeyIdentifier,
                                        false,
                                        new JcaX509CertificateHolder(original))
                                .build(
                                        new JcaContentSignerBuilder("SHA256withECDSA")
                                                .build(issuer.signer().key())));
    }

    private synchronized Identity issue(String name, List<String> hosts, Duration lifetime) {
        String file = "identity-" + ++issued;
        Identity identity =
                new Identity(
                        name,
                        hosts,
                        trusted,
                        directory.resolve(file + ".crt"),
                        directory.resolve(file + ".key"));
        renew(identity, lifetime);
        return identity;
    }

    private void writeCaFile() {
        try {
            Files.createDirectories(directory);
            CertifiedKey.writeCertificates(
                    directory.resolve("ca.crt"),
                    authorities.stream().map(ca -> ca.signer().certificate()).toList());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
