package io.flaredb.cert;

import io.flaredb.net.tls.PemFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.PrivateKey;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.List;

/**
 * A private key and its certificate.
 *
 * @param chain the key's certificate, followed by any intermediate CAs
 */
public record CertifiedKey(List<X509Certificate> chain, PrivateKey key) {
    /**
     * Reads a certificate and its key from PEM files.
     *
     * @throws io.flaredb.net.tls.TlsFileException if a file is unusable
     */
    public static CertifiedKey read(Path certificateFile, Path keyFile) {
        PemFile certificates = PemFile.read(certificateFile);
        return new CertifiedKey(
                certificates.certificates(), PemFile.read(keyFile).privateKeyOf(certificates));
    }

    public X509Certificate certificate() {
        return chain.get(0);
    }

    /**
     * Writes both PEM files, and replaces each atomically if it exists. Only the owner can read the
     * key file.
     */
    public void write(Path certificateFile, Path keyFile) throws IOException {
        replace(keyFile, pem("PRIVATE KEY", key.getEncoded()), "rw-------");
        writeCertificates(certificateFile, chain);
    }

    /** Writes certificates to a PEM file, and replaces it atomically if it exists. */
    public static void writeCertificates(Path file, List<X509Certificate> certificates)
            throws IOException {
        StringBuilder text = new StringBuilder();
        for (X509Certificate certificate : certificates) {
            try {
                text.append(pem("CERTIFICATE", certificate.getEncoded()));
            } catch (CertificateEncodingException e) {
                throw new IOException(e);
            }
        }
        replace(file, text.toString(), "rw-r--r--");
    }

    /** Omits the private key. */
    @Override
    public String toString() {
        return certificate().getSubjectX500Principal().toString();
    }

    private static String pem(String label, byte[] der) {
        String base64 = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(der);
        return "-----BEGIN " + label + "-----\n" + base64 + "\n-----END " + label + "-----\n";
    }

    private static void replace(Path file, String text, String permissions) throws IOException {
        // A temporary file is readable only by its owner from the start.
        Path temporary = Files.createTempFile(file.toAbsolutePath().getParent(), ".cert", ".tmp");
        try {
            Files.writeString(temporary, text, StandardOpenOption.WRITE, StandardOpenOption.DSYNC);
            Files.setPosixFilePermissions(temporary, PosixFilePermissions.fromString(permissions));
            Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(temporary);
        }
    }
}
