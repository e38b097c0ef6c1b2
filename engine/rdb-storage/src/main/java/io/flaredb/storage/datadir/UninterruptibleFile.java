package io.flaredb.storage.datadir;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;

/**
 * A file whose operations survive thread interrupts. Java closes a {@link FileChannel} for all
 * threads when one thread that uses it is interrupted. This class retries the operation on another
 * channel and restores the thread's interrupt status.
 *
 * <p>A spare channel is open from the start because the kernel reports a writeback error once per
 * open file. If an interrupted fsync consumed the error, the retry still receives it.
 *
 * <p>Thread-safe.
 */
public final class UninterruptibleFile implements AutoCloseable {
    private final Path path;
    private final Set<StandardOpenOption> mode;
    private volatile FileChannel channel; // written under this
    private FileChannel spare; // guarded by this
    private volatile boolean closed; // written under this

    private interface Operation {
        void on(FileChannel channel) throws IOException;
    }

    private UninterruptibleFile(Path path, Set<StandardOpenOption> mode) throws IOException {
        this.path = path;
        this.mode = mode;
        this.channel = FileChannel.open(path, mode);
        this.spare = FileChannel.open(path, mode);
    }

    /** Opens a file for writing, and creates it if it does not exist. */
    public static UninterruptibleFile open(Path path) throws IOException {
        return new UninterruptibleFile(
                path, Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE));
    }

    /**
     * Makes the creation, renaming and deletion of a directory's entries durable. Does nothing on a
     * file system that is not POSIX, because Windows cannot open a directory.
     */
    public static void syncDirectory(Path path) throws IOException {
        if (path.getFileSystem().supportedFileAttributeViews().contains("posix")) {
            try (UninterruptibleFile entries =
                    new UninterruptibleFile(path, Set.of(StandardOpenOption.READ))) {
                entries.sync();
            }
        }
    }

    /** Writes all remaining bytes of {@code from} at the given offset. */
    public void write(ByteBuffer from, long offset) throws IOException {
        int start = from.position();
        run(file -> {
            from.position(start);
            while (from.hasRemaining()) {
                file.write(from, offset + from.position() - start);
            }
        });
    }

    /** Makes the file's contents and size durable. */
    public void sync() throws IOException {
        run(file -> file.force(false));
    }

    private void run(Operation operation) throws IOException {
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                FileChannel used = channel;
                try {
                    operation.on(used);
                    return;
                } catch (ClosedChannelException e) { // includes ClosedByInterruptException
                    interrupted |= Thread.interrupted();
                    replace(used, e);
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private synchronized void replace(FileChannel used, ClosedChannelException cause)
            throws IOException {
        if (closed) {
            throw cause;
        }
        if (channel == used) {
            channel = spare;
            spare = FileChannel.open(path, mode);
        }
    }

    @Override
    public synchronized void close() throws IOException {
        closed = true;
        channel.close();
        spare.close();
    }
}
