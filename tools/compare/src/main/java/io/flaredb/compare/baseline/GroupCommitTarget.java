package io.flaredb.compare.baseline;

import io.flaredb.bench.Target;
import io.flaredb.bytes.Bytes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;

/**
 * The RocksDB baseline: one thread writes all queued operations as one batch with one sync.
 *
 * <p>A CAS value is stored as an 8-byte version followed by the value. Raw and CAS keys share a key
 * space, so an instance must be used for only one kind.
 */
final class GroupCommitTarget implements Target {
    private static final int QUEUE_CAPACITY = 1 << 17; // twice the maximum in-flight count
    private static final int MAX_BATCH_SIZE = 4_096;
    private static final long WRITE_BUFFER_BYTES = 64L << 20;
    private static final long RAW = -1;

    private final Options options =
            new Options().setCreateIfMissing(true).setWriteBufferSize(WRITE_BUFFER_BYTES);
    private final WriteOptions synced = new WriteOptions().setSync(true);
    private final RocksDB database;
    private final BlockingQueue<Write> queue = new LinkedBlockingQueue<>(QUEUE_CAPACITY);
    private final Thread writer = new Thread(this::write, "baseline-rocksdb");

    /** A queued write. An {@code expectedVersion} of {@link #RAW} denotes an unconditional put. */
    private record Write(
            Bytes key, long expectedVersion, Bytes value, CompletableFuture<OptionalLong> done) {}

    /** Opens a database in {@code directory}, which the caller deletes. */
    GroupCommitTarget(Path directory) {
        RocksDB.loadLibrary();
        try {
            database = RocksDB.open(options, directory.toString());
        } catch (RocksDBException e) {
            throw failed("cannot open RocksDB", e);
        }
        writer.setDaemon(true);
        writer.start();
    }

    private static UncheckedIOException failed(String message, RocksDBException cause) {
        return new UncheckedIOException(
                new IOException(message + ": " + cause.getMessage(), cause));
    }

    @Override
    public String name() {
        return "RocksDB group commit";
    }

    @Override
    public CompletableFuture<?> put(Bytes key, Bytes value) {
        return enqueue(key, RAW, value);
    }

    @Override
    public CompletableFuture<Long> version(Bytes key) {
        try {
            return CompletableFuture.completedFuture(storedVersion(key));
        } catch (RocksDBException e) {
            return CompletableFuture.failedFuture(failed("cannot read from RocksDB", e));
        }
    }

    @Override
    public CompletableFuture<OptionalLong> swap(Bytes key, long expectedVersion, Bytes value) {
        return enqueue(key, expectedVersion, value);
    }

    private CompletableFuture<OptionalLong> enqueue(Bytes key, long expected, Bytes value) {
        Write write = new Write(key, expected, value, new CompletableFuture<>());
        if (!queue.offer(write)) {
            write.done()
                    .completeExceptionally(new IllegalStateException("the write queue is full"));
        }
        return write.done();
    }

    private void write() {
        List<Write> writes = new ArrayList<>();
        try {
            while (true) {
                writes.add(queue.take());
                queue.drainTo(writes, MAX_BATCH_SIZE - 1);
                commit(writes);
                writes.clear();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // Interrupted by close().
        }
    }

    private void commit(List<Write> writes) {
        List<OptionalLong> results = new ArrayList<>(writes.size());
        try (WriteBatch batch = new WriteBatch()) {
            Map<Bytes, Long> versions = new HashMap<>(); // versions written by this batch
            for (Write write : writes) {
                results.add(add(write, batch, versions));
            }
            database.write(synced, batch);
        } catch (RocksDBException e) {
            UncheckedIOException failure = failed("cannot write to RocksDB", e);
            writes.forEach(write -> write.done().completeExceptionally(failure));
            return;
        }
        for (int i = 0; i < writes.size(); i++) {
            writes.get(i).done().complete(results.get(i));
        }
    }

    private OptionalLong add(Write write, WriteBatch batch, Map<Bytes, Long> versions)
            throws RocksDBException {
        byte[] key = write.key().unsafeArray();
        byte[] value = write.value().unsafeArray();
        if (write.expectedVersion() == RAW) {
            batch.put(key, value);
            return OptionalLong.of(0);
        }
        Long earlier = versions.get(write.key());
        long current = earlier == null ? storedVersion(write.key()) : earlier;
        if (current != write.expectedVersion()) {
            return OptionalLong.empty();
        }
        long next = current + 1;
        ByteBuffer versioned = ByteBuffer.allocate(Long.BYTES + value.length);
        batch.put(key, versioned.putLong(next).put(value).array());
        versions.put(write.key(), next);
        return OptionalLong.of(next);
    }

    private long storedVersion(Bytes key) throws RocksDBException {
        byte @Nullable [] stored = database.get(key.unsafeArray());
        return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
    }

    @Override
    public void close() {
        writer.interrupt();
        boolean interrupted = false;
        while (writer.isAlive()) { // The writer must exit before the database is closed.
            try {
                writer.join();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        database.close();
        synced.close();
        options.close();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
