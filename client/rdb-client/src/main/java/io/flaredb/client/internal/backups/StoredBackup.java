package io.flaredb.client.internal.backups;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.backup.BackupFile;
import io.flaredb.proto.backup.BackupManifest;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Optional;
import java.util.zip.CRC32C;

/**
 * The directory of one complete backup.
 *
 * @param directory without symbolic links, because the base's path is relative to it
 */
public record StoredBackup(Path directory, BackupManifest manifest) {
    static final String MANIFEST = "MANIFEST";

    /** Reads the manifest, and checks that every data file exists and has its size. */
    public static StoredBackup open(Path directory) {
        Path file = directory.resolve(MANIFEST);
        StoredBackup backup;
        try (InputStream in = Files.newInputStream(file)) {
            backup =
                    new StoredBackup(
                            directory.toRealPath(),
                            ManifestCodec.decode(file, in.readNBytes(ManifestCodec.MAX_BYTES)));
        } catch (NoSuchFileException e) {
            throw new CorruptionException(
                    "backup file %s is missing: %s"
                            .formatted(
                                    file,
                                    Files.isDirectory(directory)
                                            ? "the backup is incomplete, or the directory is not a backup"
                                            : "the directory does not exist"),
                    e);
        } catch (IOException e) {
            throw BackupErrors.cannotRead(file, e);
        }
        for (int i = 0; i < backup.manifest.getFilesCount(); i++) {
            backup.checkSize(i);
        }
        return backup;
    }

    private void checkSize(int index) {
        Path file = dataFile(index);
        long expected = manifest.getFiles(index).getSizeBytes();
        try {
            long size = Files.size(file);
            if (size != expected) {
                throw BackupErrors.corrupt(
                        file, "it has %d bytes instead of %d".formatted(size, expected));
            }
        } catch (IOException e) {
            throw BackupErrors.cannotRead(file, e);
        }
    }

    void checkChecksum(int index, CRC32C actual) {
        if ((int) actual.getValue() != manifest.getFiles(index).getCrc32C()) {
            throw BackupErrors.corrupt(dataFile(index), "its checksum does not match");
        }
    }

    static String dataFileName(int index) {
        return String.format(Locale.ROOT, "%06d.data", index + 1);
    }

    static String formatId(long id) {
        return HexFormat.of().toHexDigits(id);
    }

    Path dataFile(int index) {
        return directory.resolve(dataFileName(index));
    }

    Optional<Path> base() {
        return manifest.getBaseId() == 0
                ? Optional.empty()
                : Optional.of(directory.resolve(manifest.getBasePath()).normalize());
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
                base(),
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
