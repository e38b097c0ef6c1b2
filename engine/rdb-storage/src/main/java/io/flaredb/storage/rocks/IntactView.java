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
 * temporary directory with shortened copies of the affected files and links to the others.
 */
public final class IntactView implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(IntactView.class);

    /** The view's name in the data directory, where it goes if it has no other place. */
    private static final String FALLBACK = "intact-view";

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
     * @throws DataDirectoryUnusableException if a temporary directory is needed and cannot be made
     */
    public static IntactView of(Path directory) {
        return of(directory, Path.of(System.getProperty("java.io.tmpdir")));
    }

    static IntactView of(Path directory, Path temporaryRoot) {
        try {
            delete(directory.resolve(FALLBACK)); // after a crash
            List<TornTail> tails = WalVerifier.findDefects(directory);
            if (tails.isEmpty()) {
                return new IntactView(directory, false);
            }
            try {
                Path view = Files.createTempDirectory(temporaryRoot, "flaredb-view-");
                return fill(view, directory, tails, Files::createSymbolicLink);
            } catch (IOException e) {
                // A container may lack a temporary directory, and Windows restricts symbolic links.
                LOG.info(
                        "could not create a view of {} in {}: {}",
                        directory,
                        temporaryRoot,
                        e.toString());
                Path view = Files.createDirectory(directory.resolve(FALLBACK));
                return fill(view, directory, tails, Files::createLink);
            }
        } catch (IOException e) {
            throw DataDirectory.unusable(directory, e);
        }
    }

    private interface Linker {
        void link(Path link, Path existing) throws IOException;
    }

    private static IntactView fill(Path view, Path directory, List<TornTail> tails, Linker linker)
            throws IOException {
        try {
            for (TornTail tail : tails) {
                Path copy = Files.copy(tail.file(), view.resolve(tail.file().getFileName()));
                try (RandomAccessFile file = new RandomAccessFile(copy.toFile(), "rw")) {
                    file.setLength(tail.offset());
                }
            }
            for (Path file : DataDirectory.list(directory, ROCKSDB_FILES)) {
                Path link = view.resolve(file.getFileName());
                if (!Files.exists(link)) {
                    linker.link(link, file.toAbsolutePath());
                }
            }
            return new IntactView(view, true);
        } catch (IOException | RuntimeException e) {
            delete(view);
            throw e;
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
