package io.flaredb.encryption;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.backup.BackupStorage;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Encrypts and authenticates every file of a backup in another storage, with Tink's streaming AEAD.
 * The bases of an encrypted backup must be encrypted too. Thread-safe.
 *
 * <pre>{@code
 * List<BackupKey> keys = List.of(BackupKey.read(Path.of("backup.key")));
 * BackupStorage monday = EncryptedBackupStorage.of(BackupStorage.directory(path), keys);
 * db.backups().create(monday, BackupOptions.DEFAULT);
 * }</pre>
 *
 * <p>A read returns only authenticated bytes. It throws {@link RequestRejectedException} if the
 * file is not encrypted or needs another key, and {@link CorruptionException} if the file has been
 * changed, truncated or renamed. The names and sizes of the files are not hidden.
 */
public final class EncryptedBackupStorage implements BackupStorage {
    // A file is ["FLAREENC"][key ID u64][Tink's header][segment with its tag]...
    // The associated data is the file's name. The name of a data file contains the backup's random
    // ID, and the manifest contains that ID and the ID of the base. The manifest therefore
    // determines every file of the chain, without relying on its CRCs.
    private static final byte[] MAGIC = "FLAREENC".getBytes(US_ASCII);
    private static final int PREFIX_BYTES = MAGIC.length + Long.BYTES;
    private static final int TINK_HEADER_BYTES = 40;
    private static final int TAG_BYTES = 16;
    private static final int BUFFER_BYTES = 64 << 10;

    private final BackupStorage storage;
    private final List<BackupKey> keys;

    private EncryptedBackupStorage(BackupStorage storage, List<BackupKey> keys) {
        this.storage = storage;
        this.keys = keys;
    }

    /**
     * Returns an encrypting view of a storage, which it never closes.
     *
     * @param keys the first key encrypts, and all keys decrypt this backup and its bases
     * @throws InvalidRequestException if there is no key
     */
    public static BackupStorage of(BackupStorage storage, List<BackupKey> keys) {
        if (keys.isEmpty()) {
            throw new InvalidRequestException("the list of keys is empty; it needs at least one");
        }
        return new EncryptedBackupStorage(
                Objects.requireNonNull(storage, "storage"), List.copyOf(keys));
    }

    @Override
    public String location() {
        return storage.location();
    }

    /** The sizes are those of the plaintexts. */
    @Override
    public Stream<Entry> list() throws IOException {
        return storage.list().map(file -> new Entry(file.name(), plaintextSize(file.sizeBytes())));
    }

    /** Tink's header is part of the first segment. */
    private static long plaintextSize(long fileBytes) {
        long ciphertextBytes = fileBytes - PREFIX_BYTES;
        long segments = (ciphertextBytes + BackupKey.SEGMENT_BYTES - 1) / BackupKey.SEGMENT_BYTES;
        return Math.max(0, ciphertextBytes - TINK_HEADER_BYTES - segments * TAG_BYTES);
    }

    @Override
    public InputStream read(String name) throws IOException {
        String file = location() + "/" + name;
        InputStream in = new BufferedInputStream(storage.read(name), BUFFER_BYTES);
        try {
            BackupKey key = readPrefix(file, in);
            return new PlaintextStream(
                    file, key.cipher().newDecryptingStream(in, name.getBytes(UTF_8)));
        } catch (GeneralSecurityException e) {
            in.close();
            throw new IOException(e);
        } catch (IOException | RuntimeException e) {
            in.close();
            throw e;
        }
    }

    /** Also looks ahead, because Tink reports a truncated header like an I/O error. */
    private BackupKey readPrefix(String file, InputStream in) throws IOException {
        byte[] prefix = in.readNBytes(PREFIX_BYTES);
        int compared = Math.min(prefix.length, MAGIC.length);
        if (!Arrays.equals(prefix, 0, compared, MAGIC, 0, compared)) {
            throw new RequestRejectedException(
                    "backup file %s is not encrypted, so the key cannot authenticate it; omit the key only if the backup was created without one"
                            .formatted(file));
        }
        in.mark(TINK_HEADER_BYTES);
        if (in.readNBytes(TINK_HEADER_BYTES).length < TINK_HEADER_BYTES) {
            throw new CorruptionException(
                    "backup file %s is corrupt: its header is truncated".formatted(file));
        }
        in.reset();
        long keyId = ByteBuffer.wrap(prefix).getLong(MAGIC.length);
        for (BackupKey key : keys) {
            if (key.id() == keyId) {
                return key;
            }
        }
        throw new RequestRejectedException(
                "backup file %s is encrypted with the key %016x, but the given keys are %s; add the key with which it was created"
                        .formatted(file, keyId, keys));
    }

    @Override
    public void create(String name, byte[] content) throws IOException {
        storage.create(name, encrypt(name, content));
    }

    @Override
    public void write(String name, byte[] content) throws IOException {
        storage.write(name, encrypt(name, content));
    }

    private byte[] encrypt(String name, byte[] content) throws IOException {
        BackupKey key = keys.get(0);
        int overheadBytes = content.length / 128 + 128; // an upper bound, to avoid resizing
        ByteArrayOutputStream file = new ByteArrayOutputStream(content.length + overheadBytes);
        file.write(ByteBuffer.allocate(PREFIX_BYTES).put(MAGIC).putLong(key.id()).array());
        try (OutputStream out = key.cipher().newEncryptingStream(file, name.getBytes(UTF_8))) {
            out.write(content);
        } catch (GeneralSecurityException e) {
            throw new IOException(e);
        }
        return file.toByteArray();
    }

    @Override
    public void delete(String name) throws IOException {
        storage.delete(name);
    }

    @Override
    public Optional<String> pathTo(BackupStorage other) {
        return other instanceof EncryptedBackupStorage target
                ? storage.pathTo(target.storage)
                : Optional.empty();
    }

    @Override
    public BackupStorage resolve(String relativePath) {
        return new EncryptedBackupStorage(storage.resolve(relativePath), keys);
    }

    /** Reports a failed authentication as corruption, and passes on the storage's I/O errors. */
    private static final class PlaintextStream extends InputStream {
        private final String file;
        private final InputStream decrypted;

        PlaintextStream(String file, InputStream decrypted) {
            this.file = file;
            this.decrypted = decrypted;
        }

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
        }

        @Override
        public int read(byte[] buffer, int start, int length) throws IOException {
            try {
                return decrypted.read(buffer, start, length);
            } catch (IOException e) {
                if (e.getCause() instanceof GeneralSecurityException) {
                    throw new CorruptionException(
                            "backup file %s is corrupt: it fails authentication, so it has been changed, truncated or replaced"
                                    .formatted(file),
                            e);
                }
                throw e;
            }
        }

        @Override
        public void close() throws IOException {
            decrypted.close();
        }
    }
}
