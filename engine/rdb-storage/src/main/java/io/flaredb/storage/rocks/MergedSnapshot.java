package io.flaredb.storage.rocks;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.buffer.BufferSnapshot;
import io.flaredb.storage.buffer.WriteBuffer;
import io.flaredb.storage.mutation.Mutation;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;
import org.rocksdb.Snapshot;

/**
 * Reads the write buffer and RocksDB at one point in time, without draining the buffer. It keeps
 * the buffer's memory alive, so it must not outlive one read. Confined to one thread.
 */
public final class MergedSnapshot implements EntrySnapshot, AutoCloseable {
    private final RocksStore store;
    private final WriteBuffer buffer;
    private final BufferSnapshot buffered;
    private final Snapshot stored;
    private final ReadOptions options = new ReadOptions();

    private MergedSnapshot(RocksStore store, WriteBuffer buffer) {
        this.store = store;
        this.buffer = buffer;
        this.buffered = buffer.snapshot();
        this.stored = store.rocks().getSnapshot();
        options.setSnapshot(stored);
    }

    /**
     * Takes a snapshot of the buffer and then one of RocksDB. A write can supersede or overtake a
     * buffered write in RocksDB only through or after a drain, so the two match unless a drain
     * started or finished in between. In the opposite order, a read could miss a range deletion but
     * see a later put.
     */
    static MergedSnapshot take(RocksStore store, WriteBuffer buffer) {
        MergedSnapshot snapshot = new MergedSnapshot(store, buffer);
        while (buffer.hasDrainedSince(snapshot.buffered)) {
            snapshot.close();
            snapshot = new MergedSnapshot(store, buffer);
        }
        return snapshot;
    }

    @Override
    public byte @Nullable [] get(ColumnFamily family, Bytes key) {
        Mutation last = buffered.find(family, key);
        return last == null ? store.get(family, options, key.unsafeArray()) : last.stored();
    }

    @Override
    public LargeValueLimiter.Reservation reserveScan(ColumnFamily family) {
        return store.largeValues().reserveScan(family);
    }

    @Override
    public EntryCursor cursor(ColumnFamily family, KeyRange range, boolean reverse) {
        return new MergingCursor(
                buffered.cursor(family, range, reverse),
                new RangeCursor(store, family, range, options, reverse),
                reverse,
                buffer::scheduleDrain);
    }

    @Override
    public void close() {
        options.close();
        store.release(stored);
    }
}
