package io.flaredb.client.internal.backups;

import com.google.common.io.ByteStreams;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.backup.BackupFile;
import io.flaredb.proto.backup.BackupManifest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/** One complete backup and its storage. */
public record StoredBackup(BackupStorage storage, int format, BackupManifest manifest) {
    static final String MANIFEST = "MANIFEST";
    static final String CLAIM = "STARTED";

    /** Reads the manifest, and checks that every data file exists and has its size. */
    public static StoredBackup open(BackupStorage storage) {
        String file = locate(storage, MANIFEST);
        try {
            StoredBackup backup = ManifestCodec.decode(storage, file, readManifest(storage));
            backup.checkSizes();
            backup.checkClaim();
            return backup;
        } catch (IOException e) {
            throw BackupErrors.cannotRead(file, e);
        }
    }

    private static byte[] readManifest(BackupStorage storage) throws IOException {
        try (InputStream in = storage.read(MANIFEST)) {
            return in.readNBytes(ManifestCodec.MAX_BYTES);
        } catch (NoSuchFileException e) {
            throw new CorruptionException(
                    "backup file %s is missing: %s"
                            .formatted(
                                    locate(storage, MANIFEST),
                                    isEmpty(storage)
                                            ? "the location is empty or does not exist"
                                            : "the backup is incomplete, or the location is not a backup"),
                    e);
        }
    }

    static boolean isEmpty(BackupStorage storage) throws IOException {
        try (Stream<BackupStorage.Entry> entries = storage.list()) {
            return entries.findAny().isEmpty();
        }
    }

    /** Uses one listing, because a request per file would take minutes in an object store. */
    void checkSizes() throws IOException {
        Map<String, Long> sizes = new HashMap<>();
        for (int i = 0; i < manifest.getFilesCount(); i++) {
            sizes.put(nameOf(i), -1L);
        }
        try (Stream<BackupStorage.Entry> entries = storage.list()) {
            entries.forEach(entry -> sizes.replace(entry.name(), entry.sizeBytes()));
        }
        for (int i = 0; i < manifest.getFilesCount(); i++) {
            long size = sizes.getOrDefault(nameOf(i), -1L);
            long expected = manifest.getFiles(i).getSizeBytes();
            if (size < 0) {
                throw BackupErrors.cannotRead(dataFile(i), new NoSuchFileException(dataFile(i)));
            }
            if (size != expected) {
                throw BackupErrors.corrupt(
                        dataFile(i), "it has %d bytes instead of %d".formatted(size, expected));
            }
        }
    }

    /** Detects the manifest of another backup even if that manifest names no data file. */
    void checkClaim() {
        byte[] expected = claim(manifest.getId());
        try (InputStream in = storage.read(CLAIM)) {
            if (!Arrays.equals(in.readNBytes(expected.length + 1), expected)) {
                throw BackupErrors.corrupt(
                        locate(storage, CLAIM),
                        "it does not hold the ID %s of %s; one of them is damaged or from another backup"
                                .formatted(formatId(manifest.getId()), manifestFile()));
            }
        } catch (NoSuchFileException e) {
            // A concurrent writer has failed, and has deleted it with its own files.
        } catch (IOException e) {
            throw BackupErrors.cannotRead(locate(storage, CLAIM), e);
        }
    }

    static byte[] claim(long id) {
        return (formatId(id) + "\n").getBytes(StandardCharsets.US_ASCII);
    }

    void checkChecksum(int index, CRC32C actual) {
        if ((int) actual.getValue() != manifest.getFiles(index).getCrc32C()) {
            throw BackupErrors.corrupt(dataFile(index), "its checksum does not match");
        }
    }

    static String dataFileName(long id, int index) {
        return String.format(Locale.ROOT, "%s-%06d.gz", formatId(id), index + 1);
    }

    private String nameOf(int index) {
        return isCompressed()
                ? dataFileName(manifest.getId(), index)
                : String.format(Locale.ROOT, "%06d.data", index + 1);
    }

    boolean isCompressed() {
        return format != ManifestCodec.UNCOMPRESSED_FORMAT;
    }

    static String formatId(long id) {
        return HexFormat.of().toHexDigits(id);
    }

    /** Opens a data file. The stream ends at the size that the manifest states. */
    InputStream readDataFile(int index) throws IOException {
        return ByteStreams.limit(
                storage.read(nameOf(index)), manifest.getFiles(index).getSizeBytes());
    }

    /** Returns the path or URL of a data file, for messages. */
    String dataFile(int index) {
        return locate(storage, nameOf(index));
    }

    /** Returns the path or URL of the manifest, for messages. */
    String manifestFile() {
        return locate(storage, MANIFEST);
    }

    private static String locate(BackupStorage storage, String name) {
        return storage.location() + "/" + name;
    }

    Optional<BackupStorage> base() {
        try {
            return manifest.getBaseId() == 0
                    ? Optional.empty()
                    : Optional.of(storage.resolve(manifest.getBasePath()));
        } catch (IllegalArgumentException e) {
            throw new CorruptionException(
                    "backup %s needs its base at the relative path %s, which is not valid there"
                            .formatted(storage.location(), manifest.getBasePath()),
                    e);
        }
    }

    long storedBytes() {
        return manifest.getFilesList().stream().mapToLong(BackupFile::getSizeBytes).sum();
    }

    public BackupInfo describe() {
        return new BackupInfo(
                formatId(manifest.getId()),
                manifest.getClusterId(),
                manifest.getTimestamp(),
                Instant.ofEpochMilli(manifest.getCreatedMs()),
                base().map(BackupStorage::location),
                manifest.getRawKeys(),
                manifest.getCasKeys(),
                manifest.getLeasedKeys(),
                manifest.getNamespacesList().stream()
                        .map(each ->
                                new BackupInfo.ExtensionKeySpace(
                                        each.getType(), each.getName(), each.getDataBytes()))
                        .toList(),
                manifest.getDataBytes(),
                storedBytes(),
                (int)
                        manifest.getPolicy().getUsersList().stream()
                                .filter(user -> !user.getName().equals("root"))
                                .count(),
                manifest.getPolicy().getRolesCount(),
                manifest.getReplicas(),
                manifest.getProtectedPrefixesList().stream()
                        .map(KvMessageMapper::toBytes)
                        .toList());
    }
}
