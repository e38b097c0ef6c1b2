package io.flaredb.compare.baseline;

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
 * The disk baseline: each put writes 512 bytes and syncs them, one put at a time. Writes overwrite
 * a preallocated file, because appending would also have to sync the file's length.
 */
final class DiskSyncTarget extends StatelessTarget {
    private static final int WRITTEN_BYTES = 512;
    private static final int FILE_BYTES = 16 << 20;

    private final FileChannel file;
    private final ExecutorService writer =
            Executors.newSingleThreadExecutor(task -> new Thread(task, "baseline-disk"));
    private final ByteBuffer bytes = ByteBuffer.allocateDirect(WRITTEN_BYTES); // writer thread only
    private long next; // next file offset; writer thread only

    /** Creates the file in {@code directory}, which the caller deletes. */
    DiskSyncTarget(Path directory) {
        super("fdatasync");
        try {
            file =
                    FileChannel.open(
                            directory.resolve("synced"),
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
        return CompletableFuture.runAsync(this::write, writer);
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
        writer.close();
        try {
            file.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
