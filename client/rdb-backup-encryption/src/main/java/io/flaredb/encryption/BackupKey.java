package io.flaredb.encryption;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.crypto.tink.StreamingAead;
import com.google.crypto.tink.subtle.AesGcmHkdfStreaming;
import com.google.crypto.tink.subtle.Hkdf;
import io.flaredb.client.InvalidRequestException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.HexFormat;

/** A 256-bit key for {@link EncryptedBackupStorage}. Immutable. */
public final class BackupKey {
    /** The segment size of Tink's parameter set {@code AES256_GCM_HKDF_4KB}. */
    static final int SEGMENT_BYTES = 4 << 10;

    private static final int KEY_BYTES = 32;
    private static final int MAX_FILE_BYTES = 1 << 10;
    private static final String HKDF_MAC = "HmacSha256";
    private static final byte[] ID_INFO = "FlareDB backup key ID".getBytes(US_ASCII);

    private final Path file;
    private final long id;
    private final StreamingAead cipher;

    private BackupKey(Path file, byte[] secret) {
        this.file = file;
        try {
            byte[] derived = Hkdf.computeHkdf(HKDF_MAC, secret, new byte[0], ID_INFO, Long.BYTES);
            this.id = ByteBuffer.wrap(derived).getLong();
            this.cipher = new AesGcmHkdfStreaming(secret, HKDF_MAC, KEY_BYTES, SEGMENT_BYTES, 0);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM does not support " + HKDF_MAC, e);
        }
    }

    /**
     * Reads a key from a file or a pipe, which holds 64 random hexadecimal digits, as {@code
     * openssl rand -hex 32} prints them. White space around them is ignored.
     *
     * @throws InvalidRequestException if the file cannot be read or has any other content
     */
    public static BackupKey read(Path file) {
        byte[] content;
        try (InputStream in = Files.newInputStream(file)) {
            content = in.readNBytes(MAX_FILE_BYTES + 1);
        } catch (IOException e) {
            throw new InvalidRequestException(
                    "cannot read the key file %s: %s".formatted(file, reason(e)), e);
        }
        String digits = new String(content, UTF_8).replace("\uFEFF", "").strip();
        if (content.length > MAX_FILE_BYTES || !digits.matches("\\p{XDigit}{64}")) {
            throw new InvalidRequestException( // the content may be a secret
                    "the key file %s must hold exactly 64 hexadecimal digits in UTF-8; create a key with 'openssl rand -hex 32'"
                            .formatted(file));
        }
        return new BackupKey(file, HexFormat.of().parseHex(digits));
    }

    private static String reason(IOException e) {
        if (e instanceof NoSuchFileException) {
            return "no such file";
        }
        return e instanceof AccessDeniedException
                ? "permission denied"
                : String.valueOf(e.getMessage());
    }

    /** Identifies the key in the header of a file, and does not reveal it. */
    long id() {
        return id;
    }

    StreamingAead cipher() {
        return cipher;
    }

    /** Returns the key's public ID and its file. */
    @Override
    public String toString() {
        return "%016x (%s)".formatted(id, file);
    }
}
