package io.flaredb.client.backup;

import com.google.common.base.Joiner;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.stream.Stream;

/** Stores a backup in a local directory. Only the owner can read what it creates. Thread-safe. */
final class DirectoryStorage implements BackupStorage {
    /** The JDK copies each write into a direct buffer of the same size, which the thread keeps. */
    private static final int WRITE_BYTES = 256 << 10;

    private final Path directory;
    private final Deque<Path> createdDirectories = new ConcurrentLinkedDeque<>(); // newest first

    DirectoryStorage(Path directory) {
        this.directory = directory;
    }

    @Override
    public String location() {
        return directory.toString();
    }

    @Override
    @SuppressWarnings("StreamResourceLeak") // the caller closes it
    public Stream<Entry> list() throws IOException {
        return Files.notExists(directory)
                ? Stream.empty()
                : Files.list(directory)
                        .map(file ->
                                new Entry(
                                        String.valueOf(file.getFileName()),
                                        file.toFile().length()));
    }

    @Override
    public InputStream read(String name) throws IOException {
        return Files.newInputStream(directory.resolve(name));
    }

    /** The temporary file also excludes other writers of the name until the rename. */
    @Override
    public void create(String name, byte[] content) throws IOException {
        createDirectories(directory.toAbsolutePath());
        Path file = directory.resolve(name + ".tmp");
        FileChannel channel =
                FileChannel.open(
                        file,
                        Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                        permissions("rw-------"));
        try {
            try (channel) {
                for (int done = 0; done < content.length; ) {
                    int size = Math.min(WRITE_BYTES, content.length - done);
                    done += channel.write(ByteBuffer.wrap(content, done, size));
                }
                channel.force(true);
            }
            file = Files.move(file, directory.resolve(name));
            syncDirectory(directory);
        } catch (IOException e) {
            Files.deleteIfExists(file);
            throw e;
        }
    }

    private void createDirectories(Path path) throws IOException {
        Path parent = path.getParent();
        if (parent != null && !Files.exists(path)) {
            createDirectories(parent);
            createdDirectories.push(Files.createDirectories(path, permissions("rwx------")));
            syncDirectory(parent);
        }
    }

    /** Also deletes the directories that {@link #create} has added, once they are empty. */
    @Override
    public void delete(String name) throws IOException {
        Files.deleteIfExists(directory.resolve(name));
        try {
            for (Path created : List.copyOf(createdDirectories)) {
                Files.deleteIfExists(created);
                createdDirectories.remove(created);
            }
        } catch (DirectoryNotEmptyException e) {
            // It has other files.
        }
    }

    @Override
    public Optional<String> pathTo(BackupStorage other) {
        if (!(other instanceof DirectoryStorage target)) {
            return Optional.empty();
        }
        try {
            return Optional.of(Joiner.on('/').join(realPath().relativize(target.realPath())));
        } catch (IllegalArgumentException e) { // another drive or file system
            return Optional.empty();
        }
    }

    @Override
    public BackupStorage resolve(String relativePath) {
        return new DirectoryStorage(realPath().resolve(relativePath).normalize());
    }

    /** Resolves symbolic links, so that a relative path does not depend on the link in use. */
    private Path realPath() {
        try {
            return directory.toRealPath();
        } catch (IOException e) { // the next access reports the cause
            return directory.toAbsolutePath().normalize();
        }
    }

    private FileAttribute<?>[] permissions(String mode) {
        return isPosix()
                ? new FileAttribute<?>[] {
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(mode))
                }
                : new FileAttribute<?>[0];
    }

    private void syncDirectory(Path path) throws IOException {
        if (isPosix()) { // Windows cannot open a directory
            try (FileChannel channel = FileChannel.open(path)) {
                channel.force(true);
            }
        }
    }

    private boolean isPosix() {
        return directory.getFileSystem().supportedFileAttributeViews().contains("posix");
    }
}
