package io.flaredb.storage.rocks;

import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.WalVerifier.TornTail;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A directory in which RocksDB can open a closed instance read-only, up to the first defect of its
 * WAL and MANIFEST, while the instance's files stay unchanged.
 *
 * <p>RocksDB can loop forever on a defect in every recovery mode. If there is one, the view is a
 * temporary subdirectory with shortened copies of the affected files and links to the others.
 */
public final class IntactView implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(IntactView.class);

    private static final String NAME = "intact-view";

    private static final String ROCKSDB_FILES = "{CURRENT,IDENTITY,MANIFEST-*,*.log,*.sst,*.blob}";

    private final Path path;
    private final boolean isTemporary;

    private IntactView(Path path, boolean isTemporary) {
        this.path = path;
        this.isTemporary = isTemporary;
    }

    /**
     * Returns a view of a locked data directory. The caller must close it.
     *
     * @param makeRoom runs before the view takes disk space
     * @throws DataDirectoryUnusableException if the view cannot be made
     */
    public static IntactView of(Path directory, Runnable makeRoom) {
        Path view = directory.resolve(NAME);
        try {
            delete(view); // after a crash
            List<TornTail> tails = WalVerifier.findDefects(directory);
            if (tails.isEmpty()) {
                return new IntactView(directory, false);
            }
            makeRoom.run();
            fill(Files.createDirectory(view), directory, tails);
            return new IntactView(view, true);
        } catch (IOException e) {
            new IntactView(view, true).close();
            throw DataDirectory.unusable(directory, e);
        }
    }

    private static void fill(Path view, Path directory, List<TornTail> tails) throws IOException {
        for (TornTail tail : tails) {
            Path copy = Files.copy(tail.file(), view.resolve(tail.file().getFileName()));
            try (RandomAccessFile file = new RandomAccessFile(copy.toFile(), "rw")) {
                file.setLength(tail.offset());
            }
        }
        for (Path file : DataDirectory.list(directory, ROCKSDB_FILES)) {
            Path link = view.resolve(file.getFileName());
            if (!Files.exists(link)) {
                link(link, file);
            }
        }
    }

    /** Some network file systems have no hard links, and Windows restricts symbolic links. */
    private static void link(Path link, Path existing) throws IOException {
        try {
            Files.createLink(link, existing);
        } catch (IOException | UnsupportedOperationException _) {
            Files.createSymbolicLink(link, existing.toAbsolutePath());
        }
    }

    public Path path() {
        return path;
    }

    @Override
    public void close() {
        try {
            if (isTemporary) {
                delete(path);
            }
        } catch (IOException e) {
            LOG.warn("could not delete {}: {}", path, e.toString());
        }
    }

    private static void delete(Path view) throws IOException {
        if (Files.isDirectory(view, LinkOption.NOFOLLOW_LINKS)) {
            for (Path file : DataDirectory.list(view, "*")) {
                Files.delete(file);
            }
            Files.delete(view);
        }
    }
}
