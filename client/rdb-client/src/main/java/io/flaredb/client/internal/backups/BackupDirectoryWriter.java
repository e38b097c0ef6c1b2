package io.flaredb.client.internal.backups;

import com.google.protobuf.CodedOutputStream;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.proto.backup.BackupFile;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupRecord;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Writes the files of a new backup, readable only by their owner. Closing it before {@link #commit}
 * deletes them. Not thread-safe.
 */
final class BackupDirectoryWriter implements AutoCloseable {
    private static final int BUFFER_BYTES = 256 << 10;

    private final Path directory;
    private final long fileBytes;
    private final Deque<Path> created = new ArrayDeque<>(); // newest first
    private final List<BackupFile> files = new ArrayList<>();
    private @Nullable DataFile current;

    /**
     * Creates the directory unless it exists and is empty.
     *
     * @param fileBytes the size at which a data file ends
     */
    BackupDirectoryWriter(Path directory, long fileBytes) throws IOException {
        this.fileBytes = fileBytes;
        createDirectories(directory.toAbsolutePath());
        this.directory = directory.toRealPath();
        if (!isEmptyDirectory(directory)) {
            throw new RequestRejectedException(
                    "%s exists and is not an empty directory; choose a new directory for the backup"
                            .formatted(directory));
        }
    }

    private void createDirectories(Path path) throws IOException {
        Path parent = path.getParent();
        if (parent != null && !Files.exists(path)) {
            createDirectories(parent);
            created.push(Files.createDirectories(path, permissions(path, "rwx------")));
            syncDirectory(parent);
        }
    }

    private static boolean isEmptyDirectory(Path path) throws IOException {
        if (!Files.isDirectory(path)) {
            return false;
        }
        try (Stream<Path> entries = Files.list(path)) {
            return entries.findAny().isEmpty();
        }
    }

    Path directory() {
        return directory;
    }

    void append(BackupRecord record) throws IOException {
        if (current == null) {
            current = new DataFile(createFile(StoredBackup.dataFileName(files.size())));
        }
        current.records.writeMessageNoTag(record);
        if (current.records.getTotalBytesWritten() >= fileBytes) {
            finishFile();
        }
    }

    private void finishFile() throws IOException {
        if (current != null) {
            files.add(current.finish());
            current = null;
        }
    }

    /** Makes the data files durable, and then the manifest, to which it adds them. */
    StoredBackup commit(BackupManifest.Builder description) throws IOException {
        finishFile();
        BackupManifest manifest = description.addAllFiles(files).build();
        String temporary = StoredBackup.MANIFEST + ".tmp";
        try (FileChannel channel = createFile(temporary)) {
            Channels.newOutputStream(channel).write(ManifestCodec.encode(manifest));
            channel.force(true);
        }
        syncDirectory(directory);
        created.push(
                Files.move(directory.resolve(temporary), directory.resolve(StoredBackup.MANIFEST)));
        syncDirectory(directory);
        created.clear();
        return new StoredBackup(directory, manifest);
    }

    private FileChannel createFile(String name) throws IOException {
        Path file = directory.resolve(name);
        FileChannel channel =
                FileChannel.open(
                        file,
                        Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                        permissions(file, "rw-------"));
        created.push(file);
        return channel;
    }

    private static FileAttribute<?>[] permissions(Path path, String mode) {
        return isPosix(path)
                ? new FileAttribute<?>[] {
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(mode))
                }
                : new FileAttribute<?>[0];
    }

    private static void syncDirectory(Path path) throws IOException {
        if (isPosix(path)) { // Windows cannot open a directory
            try (FileChannel channel = FileChannel.open(path)) {
                channel.force(true);
            }
        }
    }

    private static boolean isPosix(Path path) {
        return path.getFileSystem().supportedFileAttributeViews().contains("posix");
    }

    @Override
    public void close() throws IOException {
        if (current != null) {
            current.channel.close();
        }
        for (Path path : created) {
            Files.deleteIfExists(path);
        }
    }

    private static final class DataFile {
        private final FileChannel channel;
        private final CRC32C crc = new CRC32C();
        private final CodedOutputStream records;

        DataFile(FileChannel channel) {
            this.channel = channel;
            this.records =
                    CodedOutputStream.newInstance(
                            new CheckedOutputStream(Channels.newOutputStream(channel), crc),
                            BUFFER_BYTES);
        }

        BackupFile finish() throws IOException {
            try (channel) {
                records.flush();
                channel.force(true);
                return BackupFile.newBuilder()
                        .setSizeBytes(channel.size())
                        .setCrc32C((int) crc.getValue())
                        .build();
            }
        }
    }
}
