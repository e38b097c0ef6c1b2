package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.mutation.Mutation;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;

/**
 * Records that are written and not in RocksDB yet. There they would have to be put in order, each
 * at the cost of a search through a memtable; here they are only hashed. They go there many at a
 * time, in the order of their keys, which is a fraction of the work, and of those written twice
 * only the last.
 *
 * <p>Who needs more than single records, so an order or a moment that holds still, {@link #drain
 * settles} first. So does who changes in RocksDB itself what may be here.
 *
 * <p>All of a batch is seen at once. Nothing is seen in RocksDB of what was settled before all of
 * it is.
 *
 * <p>In memory only, as what is written to RocksDB without a log: a crash takes both back to a
 * moment at which they had been settled and flushed. Thread-safe.
 */
public final class WriteBuffer implements AutoCloseable {
    /** From so many times the wanted size on, writers wait: RocksDB does not keep up. */
    private static final int PATIENCE = 2;

    private final Destination rocks;
    private final long enoughBytes;
    private final Object adding = new Object(); // held by who adds to the filling table, or turns
    private final AtomicBoolean summoned = new AtomicBoolean(); // the thread of settler has work
    private final ExecutorService settler;
    private volatile Tables tables = new Tables(new WriteBufferIndex(0), null);
    private volatile @Nullable RocksDBException failure; // then nothing is settled any more

    /** Takes records over: all of them, or none and an exception. */
    public interface Destination {
        void write(SortedRun inOrder) throws RocksDBException;
    }

    /**
     * @param settling on its way to RocksDB, which may have it or not; null: nothing is
     */
    private record Tables(WriteBufferIndex filling, @Nullable WriteBufferIndex settling) {}

    /**
     * @param enoughBytes from how many on they go to RocksDB by themselves
     */
    public WriteBuffer(Destination rocks, long enoughBytes) {
        this(rocks, enoughBytes, Thread.ofPlatform().daemon().name("records-to-rocksdb").factory());
    }

    /** With another source of its thread, for tests. */
    WriteBuffer(Destination rocks, long enoughBytes, ThreadFactory threads) {
        this.rocks = rocks;
        this.enoughBytes = enoughBytes;
        this.settler = Executors.newSingleThreadExecutor(threads);
    }

    /** What became of a record here; null: RocksDB is to be asked. Never waits. */
    public @Nullable Mutation find(ColumnFamily family, Bytes key) {
        Tables now = tables;
        Mutation found = now.filling.find(family, key);
        return found == null && now.settling != null ? now.settling.find(family, key) : found;
    }

    /** As {@link WriteBufferIndex#prefetch}. */
    public void prefetch(ColumnFamily family, List<Bytes> keys) {
        Tables now = tables;
        now.filling.prefetch(family, keys);
        if (now.settling != null) {
            now.settling.prefetch(family, keys);
        }
    }

    /**
     * Writes all of {@code changes}. Waits for RocksDB only if it has not kept up, or if an error
     * has cut the last batch short.
     *
     * @throws RocksDBException if it has failed before to take records over; then nothing is
     *     written
     */
    public void add(List<Mutation> changes) throws RocksDBException {
        if (failure != null) {
            throw failure;
        }
        while (!addIfThereIsRoom(changes)) {
            settleAndTurn();
        }
    }

    private boolean addIfThereIsRoom(List<Mutation> changes) {
        long bytes;
        synchronized (adding) {
            WriteBufferIndex filling = tables.filling;
            if (filling.bytes() >= PATIENCE * enoughBytes || filling.isCutShort()) {
                return false;
            }
            filling.add(changes);
            bytes = filling.bytes();
        }
        if (bytes >= enoughBytes && summoned.compareAndSet(false, true)) {
            try {
                settler.execute(this::settleForWriters);
            } catch (OutOfMemoryError e) { // there is no thread to be had just now
                summoned.set(false); // the next writer tries again, or settles itself
            }
        }
        return true;
    }

    private void settleForWriters() {
        summoned.set(false);
        try {
            drain();
        } catch (RocksDBException e) {
            // Whoever writes next is told.
        }
    }

    /**
     * Returns once RocksDB has all that was written before the call.
     *
     * @throws RocksDBException if it does not take it; reads of single records go on
     */
    public void drain() throws RocksDBException {
        Tables now = tables;
        if (now.settling != null || !now.filling.isEmpty()) {
            settleAndTurn();
        }
    }

    private synchronized void settleAndTurn() throws RocksDBException {
        if (failure != null) {
            throw failure;
        }
        WriteBufferIndex left = tables.settling;
        if (left != null) { // the last attempt failed: RocksDB may have it or not
            write(left);
        }
        write(turn());
    }

    private void write(WriteBufferIndex full) throws RocksDBException {
        if (!full.isEmpty()) {
            try {
                rocks.write(full.inOrder());
            } catch (RocksDBException e) {
                // It takes them once there is space.
                if (!RocksErrors.isDiskFull(e) && !RocksErrors.isStall(e)) {
                    failure = e;
                }
                throw e;
            }
        }
        tables = new Tables(tables.filling, null);
    }

    /** The table that was being filled; nothing is added to it any more. */
    private WriteBufferIndex turn() {
        synchronized (adding) {
            WriteBufferIndex full = tables.filling;
            tables = new Tables(new WriteBufferIndex(full.keys()), full);
            return full;
        }
    }

    /** Settles if that is possible. Nothing may be written any more. */
    @Override
    public void close() {
        try {
            drain();
        } catch (RocksDBException e) {
            // As after a crash: the log has it.
        }
        settler.close(); // waits
    }
}
