package io.flaredb.storage.datadir;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;

/**
 * A file that threads may be interrupted over. Java closes a channel under everybody when a thread
 * that uses it is interrupted; here the work is done again, and the thread stays interrupted.
 *
 * <p>A second channel is open from the start: the system tells each of them once that data could
 * not be written, so what an interrupted sync may have missed the next one gets to know.
 *
 * <p>Thread-safe.
 */
public final class UninterruptibleFile implements AutoCloseable {
    private final Path path;
    private final Set<StandardOpenOption> mode;
    private volatile FileChannel channel; // changed under this
    private FileChannel spare; // guarded by this
    private volatile boolean closed; // changed under this

    private interface Work {
        void on(FileChannel channel) throws IOException;
    }

    private UninterruptibleFile(Path path, Set<StandardOpenOption> mode) throws IOException {
        this.path = path;
        this.mode = mode;
        this.channel = FileChannel.open(path, mode);
        this.spare = FileChannel.open(path, mode);
    }

    /** For reading and writing; created if there is none. */
    public static UninterruptibleFile open(Path path) throws IOException {
        return new UninterruptibleFile(
                path,
                Set.of(
                        StandardOpenOption.CREATE,
                        StandardOpenOption.READ,
                        StandardOpenOption.WRITE));
    }

    /** For reading only; also a folder, to sync the names in it. */
    public static UninterruptibleFile openReadOnly(Path path) throws IOException {
        return new UninterruptibleFile(path, Set.of(StandardOpenOption.READ));
    }

    /** Writes all that remains in {@code from}. */
    public void write(ByteBuffer from, long offset) throws IOException {
        int start = from.position();
        run(file -> {
            from.position(start);
            while (from.hasRemaining()) {
                file.write(from, offset + from.position() - start);
            }
        });
    }

    /** Fills {@code into}, or as much of it as the file has. */
    public void read(ByteBuffer into, long offset) throws IOException {
        int start = into.position();
        run(file -> {
            into.position(start);
            int read = 0;
            while (into.hasRemaining() && read >= 0) {
                read = file.read(into, offset + into.position() - start);
            }
        });
    }

    /** Makes durable what was written, and the file's length. */
    public void sync() throws IOException {
        run(file -> file.force(false));
    }

    private void run(Work work) throws IOException {
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                FileChannel used = channel;
                try {
                    work.on(used);
                    return;
                } catch (ClosedChannelException e) { // or one of its subclasses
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

    private synchronized void replace(FileChannel used, ClosedChannelException why)
            throws IOException {
        if (closed) {
            throw why;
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
