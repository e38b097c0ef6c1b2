package io.flaredb.bench.baseline;

import io.flaredb.bytes.Bytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * The disk alone: each put writes 512 bytes and syncs them, one after the other. They replace what
 * is there, as in a log that is made beforehand: of a file that grows, the length must reach the
 * disk too.
 */
final class DiskSyncTarget extends StatelessTarget {
    private static final int WRITTEN_BYTES = 512;
    private static final int FILE_BYTES = 16 << 20;

    private final FileChannel file;
    private final ExecutorService thread =
            Executors.newSingleThreadExecutor(task -> new Thread(task, "baseline-disk"));
    private final ByteBuffer bytes = ByteBuffer.allocateDirect(WRITTEN_BYTES); // the thread's
    private long next; // the thread's; where to write

    /**
     * @param folder holds the file, which is the caller's to delete
     */
    DiskSyncTarget(Path folder) {
        super("fdatasync");
        try {
            file =
                    FileChannel.open(
                            folder.resolve("synced"),
                            StandardOpenOption.CREATE,
                            StandardOpenOption.WRITE);
            file.write(ByteBuffer.allocate(FILE_BYTES), 0);
            file.force(true);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        return CompletableFuture.runAsync(this::write, thread);
    }

    private void write() {
        try {
            bytes.clear();
            while (bytes.hasRemaining()) {
                file.write(bytes, next + bytes.position());
            }
            next = (next + WRITTEN_BYTES) % FILE_BYTES;
            file.force(false);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        thread.close();
        try {
            file.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
