package io.flaredb.net.tls;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The contents of a PEM file with certificates, a private key, or both. Text between the blocks is
 * ignored. All methods throw {@link TlsFileException} if the file is unusable. Immutable.
 */
public record PemFile(Path path, String text) {
    private static final int MAX_BYTES = 1 << 20;
    private static final Pattern BEGIN = Pattern.compile("-----BEGIN ([A-Z0-9 ]+)-----");

    private static final int DER_SEQUENCE = 0x30;
    private static final int DER_OCTET_STRING = 0x04;
    private static final byte[] DER_ZERO = {0x02, 0x01, 0x00};

    /** Reads a file of at most 1 MiB. */
    public static PemFile read(Path path) {
        byte[] bytes;
        try (InputStream in = Files.newInputStream(path)) {
            bytes = in.readNBytes(MAX_BYTES + 1);
        } catch (NoSuchFileException e) {
            throw new TlsFileException("cannot read " + path + ": no such file", e);
        } catch (AccessDeniedException e) {
            throw new TlsFileException("cannot read " + path + ": permission denied", e);
        } catch (IOException e) {
            throw new TlsFileException("cannot read " + path + ": " + e.getMessage(), e);
        }
        if (bytes.length > MAX_BYTES) {
            throw new TlsFileException(path + " is larger than 1 MiB; expected a PEM file");
        }
        return new PemFile(path, new String(bytes, StandardCharsets.ISO_8859_1));
    }

    /** Returns the certificates in file order. There is at least one. */
    public List<X509Certificate> certificates() {
        List<X509Certificate> certificates = new ArrayList<>();
        for (Block block : blocks()) {
            if (!block.label().equals("CERTIFICATE")) {
                continue;
            }
            try {
                certificates.add(
                        (X509Certificate)
                                CertificateFactory.getInstance("X.509")
                                        .generateCertificate(
                                                new ByteArrayInputStream(block.decode())));
            } catch (CertificateException | IllegalArgumentException e) {
                throw new TlsFileException(
                        path + " contains a malformed certificate: " + e.getMessage(), e);
            }
        }
        if (certificates.isEmpty()) {
            throw new TlsFileException(
                    path
                            + " contains no certificate; expected a PEM block 'BEGIN CERTIFICATE' in UTF-8");
        }
        return List.copyOf(certificates);
    }

    /**
     * Returns the private key, which must belong to the first certificate of the other file. The
     * key must be an unencrypted RSA or EC key in PKCS#8, PKCS#1 or SEC1 format.
     */
    public PrivateKey privateKeyOf(PemFile certificateFile) {
        PublicKey publicKey = certificateFile.certificates().get(0).getPublicKey();
        String algorithm = publicKey.getAlgorithm();
        if (!algorithm.equals("RSA") && !algorithm.equals("EC")) {
            throw new TlsFileException(
                    "certificate %s has a key of type %s; use an RSA or EC key"
                            .formatted(certificateFile.path, algorithm));
        }
        Block block = keyBlock();
        String mismatch =
                "private key %s does not belong to certificate %s"
                        .formatted(path, certificateFile.path);
        try {
            byte[] pkcs8 =
                    block.label().equals("PRIVATE KEY")
                            ? block.decode()
                            : toPkcs8(block.decode(), publicKey);
            PrivateKey key =
                    KeyFactory.getInstance(algorithm)
                            .generatePrivate(new PKCS8EncodedKeySpec(pkcs8));
            if (isPair(key, publicKey)) {
                return key;
            }
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new TlsFileException(mismatch + ", or is malformed", e);
        }
        throw new TlsFileException(mismatch);
    }

    /** Returns only the path, because the text may contain a private key. */
    @Override
    public String toString() {
        return path.toString();
    }

    private Block keyBlock() {
        for (Block block : blocks()) {
            if (!block.label().endsWith("PRIVATE KEY")) {
                continue;
            }
            if (block.label().startsWith("ENCRYPTED") || block.body().contains(",ENCRYPTED")) {
                throw new TlsFileException(
                        "private key " + path + " is encrypted; decrypt it with 'openssl pkey'");
            }
            return block;
        }
        throw new TlsFileException(
                path
                        + " contains no private key; expected a PEM block 'BEGIN PRIVATE KEY' in UTF-8");
    }

    private List<Block> blocks() {
        List<Block> blocks = new ArrayList<>();
        Matcher begin = BEGIN.matcher(text);
        int position = 0;
        while (begin.find(position)) {
            String endLine = "-----END " + begin.group(1) + "-----";
            int end = text.indexOf(endLine, begin.end());
            if (end < 0) {
                throw new TlsFileException(path + " is incomplete: " + endLine + " is missing");
            }
            blocks.add(new Block(begin.group(1), text.substring(begin.end(), end)));
            position = end + endLine.length();
        }
        return blocks;
    }

    private static boolean isPair(PrivateKey key, PublicKey publicKey)
            throws GeneralSecurityException {
        Signature signature =
                Signature.getInstance(
                        key.getAlgorithm().equals("RSA") ? "SHA256withRSA" : "SHA256withECDSA");
        signature.initSign(key);
        signature.update(DER_ZERO);
        byte[] signed = signature.sign();
        signature.initVerify(publicKey);
        signature.update(DER_ZERO);
        return signature.verify(signed);
    }

    /**
     * Wraps a PKCS#1 or SEC1 key in PKCS#8, the only format that the JDK reads. The wrapper needs
     * the algorithm identifier, which is the first element of the encoded public key.
     */
    private static byte[] toPkcs8(byte[] key, PublicKey publicKey) {
        byte[] info = publicKey.getEncoded();
        int start = info[1] >= 0 ? 2 : 2 + (info[1] & 0x7f);
        byte[] algorithm = Arrays.copyOfRange(info, start, start + 2 + info[start + 1]);
        return der(DER_SEQUENCE, DER_ZERO, algorithm, der(DER_OCTET_STRING, key));
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0xff) {
            out.write(0x82);
            out.write(length >> 8);
        } else if (length > 0x7f) {
            out.write(0x81);
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }

    private record Block(String label, String body) {
        byte[] decode() {
            return Base64.getMimeDecoder().decode(body);
        }
    }
}
