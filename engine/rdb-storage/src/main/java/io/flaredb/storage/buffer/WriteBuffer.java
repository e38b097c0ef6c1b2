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
 * Buffers applied writes in a hash table before they are written to RocksDB. A hash insert is much
 * cheaper than a memtable insert. The buffer is drained in large sorted batches, which RocksDB
 * inserts faster, and only the last write to each key is kept.
 *
 * <p>Point reads use {@link #find}, and scans use a {@link #snapshot}. A caller must {@link #drain}
 * the buffer before it reads only RocksDB, or writes directly to RocksDB any key that may be
 * buffered.
 *
 * <p>Each added batch becomes visible atomically, and each drain is one atomic RocksDB write.
 *
 * <p>The buffer is not durable, like any RocksDB write without the WAL. A crash loses everything
 * that has not been both drained and flushed. Thread-safe.
 */
public final class WriteBuffer implements AutoCloseable {
    /** Backpressure: writers block when the buffer reaches this multiple of the drain threshold. */
    private static final int BACKPRESSURE_FACTOR = 2;

    private final Destination rocks;
    private final long drainThresholdBytes;
    private final Object addLock = new Object(); // held to add to or swap the active table
    private final AtomicBoolean drainScheduled =
            new AtomicBoolean(); // a background drain is queued
    private final ExecutorService drainExecutor;
    private volatile Tables tables = new Tables(new WriteBufferIndex(0), null);
    private volatile @Nullable RocksDBException failure; // a permanent failure; stops all drains

    /** Receives drained entries. A write is atomic: if it throws, nothing was written. */
    public interface Destination {
        void write(SortedRun inOrder) throws RocksDBException;
    }

    /**
     * The two hash tables of the buffer.
     *
     * @param draining the table being drained, which RocksDB may already contain; null if there is
     *     none
     */
    private record Tables(WriteBufferIndex active, @Nullable WriteBufferIndex draining) {}

    /**
     * Creates a buffer.
     *
     * @param drainThresholdBytes the size at which a background drain starts
     */
    public WriteBuffer(Destination rocks, long drainThresholdBytes, ThreadFactory threads) {
        this.rocks = rocks;
        this.drainThresholdBytes = drainThresholdBytes;
        this.drainExecutor = Executors.newSingleThreadExecutor(threads);
    }

    /** Returns the key's buffered mutation, or null if RocksDB must be read. Never blocks. */
    public @Nullable Mutation find(ColumnFamily family, Bytes key) {
        Tables current = tables;
        Mutation found = current.active.find(family, key);
        return found == null && current.draining != null
                ? current.draining.find(family, key)
                : found;
    }

    /** Returns the current content. Never blocks, and copies nothing. */
    public BufferSnapshot snapshot() {
        Tables current = tables;
        return new BufferSnapshot(current.active, current.draining);
    }

    /** Returns whether a drain has started or finished since the snapshot was taken. */
    public boolean hasDrainedSince(BufferSnapshot snapshot) {
        Tables current = tables;
        return !snapshot.hasTables(current.active, current.draining);
    }

    /** See {@link WriteBufferIndex#prefetch}. */
    public void prefetch(ColumnFamily family, List<Bytes> keys) {
        Tables current = tables;
        current.active.prefetch(family, keys);
        if (current.draining != null) {
            current.draining.prefetch(family, keys);
        }
    }

    /** Returns false if a key is too long for the buffer. Only extensions write such keys. */
    public static boolean accepts(List<Mutation> changes) {
        for (int i = 0; i < changes.size(); i++) {
            if (changes.get(i).key().size() > EntryArena.MAX_KEY_BYTES) {
                return false;
            }
        }
        return true;
    }

    /**
     * Adds the changes atomically. Blocks on a drain only if the buffer is full or an error
     * interrupted the previous batch.
     *
     * @throws RocksDBException if a drain has failed; nothing is written
     */
    public void add(List<Mutation> changes) throws RocksDBException {
        if (failure != null) {
            throw failure;
        }
        while (!tryAdd(changes)) {
            swapAndDrain();
        }
    }

    private boolean tryAdd(List<Mutation> changes) {
        long bytes;
        synchronized (addLock) {
            WriteBufferIndex active = tables.active;
            if (active.bytes() >= BACKPRESSURE_FACTOR * drainThresholdBytes
                    || active.hasIncompleteBatch()) {
                return false;
            }
            active.add(changes);
            bytes = active.bytes();
        }
        if (bytes >= drainThresholdBytes) {
            scheduleDrain();
        }
        return true;
    }

    /** Starts a drain in the background. Never blocks. */
    public void scheduleDrain() {
        if (drainScheduled.compareAndSet(false, true)) {
            try {
                drainExecutor.execute(this::drainInBackground);
            } catch (OutOfMemoryError e) { // the drain thread could not be started
                drainScheduled.set(false); // the next writer retries, or drains the buffer itself
            }
        }
    }

    private void drainInBackground() {
        drainScheduled.set(false);
        try {
            drain();
        } catch (RocksDBException e) {
            // The failure is reported to a later writer.
        }
    }

    /**
     * Blocks until RocksDB contains every write that was added before the call.
     *
     * @throws RocksDBException if RocksDB rejects the write; point reads continue to work
     */
    public void drain() throws RocksDBException {
        Tables current = tables;
        if (current.draining != null || !current.active.isEmpty()) {
            swapAndDrain();
        }
    }

    private synchronized void swapAndDrain() throws RocksDBException {
        if (failure != null) {
            throw failure;
        }
        WriteBufferIndex leftover = tables.draining;
        if (leftover != null) { // the previous drain failed, with an unknown outcome
            write(leftover);
        }
        write(swap());
    }

    private void write(WriteBufferIndex full) throws RocksDBException {
        if (!full.isEmpty()) {
            try {
                rocks.write(full.inOrder());
            } catch (RocksDBException e) {
                // A full disk and a write stall are temporary, so the drain can be retried.
                if (!RocksErrors.isDiskFull(e) && !RocksErrors.isStall(e)) {
                    failure = e;
                }
                throw e;
            }
        }
        tables = new Tables(tables.active, null);
    }

    /** Replaces the active table with an empty one and returns the old table. */
    private WriteBufferIndex swap() {
        synchronized (addLock) {
            WriteBufferIndex full = tables.active;
            tables = new Tables(new WriteBufferIndex(full.keys()), full);
            return full;
        }
    }

    /** Drains the buffer if possible. No writes may follow. */
    @Override
    public void close() {
        try {
            drain();
        } catch (RocksDBException e) {
            // The writes are recovered from the Raft log, as after a crash.
        }
        drainExecutor.close(); // waits for the drain thread
    }
}
