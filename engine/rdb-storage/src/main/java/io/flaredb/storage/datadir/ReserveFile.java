package io.flaredb.storage.datadir;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SplittableRandom;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file without useful content that holds disk space for the store, so that other processes cannot
 * consume it. {@link DiskSpaceMonitor} decides when it grows and shrinks. Thread-safe.
 */
final class ReserveFile {
    private static final Logger LOG = LoggerFactory.getLogger(ReserveFile.class);

    static final String NAME = "RESERVE";

    private static final int STEP_BYTES = 1 << 20;

    private final Path path;
    private volatile long sizeBytes; // written under this
    private boolean closed; // guarded by this

    ReserveFile(Path dataDirectory) {
        this.path = dataDirectory.resolve(NAME);
        this.sizeBytes = path.toFile().length();
    }

    long sizeBytes() {
        return sizeBytes;
    }

    /** Grows the file by at most 1 MiB. Returns false if it has the target size or cannot grow. */
    synchronized boolean growTowards(long targetBytes) {
        if (closed || sizeBytes >= targetBytes) {
            return false;
        }
        // Zeros would occupy no space on a file system that compresses or deduplicates.
        byte[] filler = new byte[(int) Math.min(STEP_BYTES, targetBytes - sizeBytes)];
        new SplittableRandom().nextBytes(filler);
        try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
            file.seek(sizeBytes);
            file.write(filler);
            return true;
        } catch (IOException e) {
            LOG.debug("could not grow {}: {}", path, e.getMessage());
            return false;
        } finally {
            sizeBytes = path.toFile().length();
        }
    }

    /** Returns up to {@code bytes} to the file system. */
    synchronized void shrinkBy(long bytes) {
        if (closed || sizeBytes == 0) {
            return;
        }
        long kept = Math.max(0, sizeBytes - bytes);
        try {
            if (kept == 0) {
                Files.deleteIfExists(path);
            } else {
                try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
                    file.setLength(kept);
                }
            }
            LOG.warn("the disk is full; released {} KiB of {}", (sizeBytes - kept) / 1024, path);
            sizeBytes = kept;
        } catch (IOException e) {
            LOG.debug("could not shrink {}: {}", path, e.getMessage());
        }
    }

    /** Prevents further changes, because another engine may open the directory. */
    synchronized void close() {
        closed = true;
    }
}
