package io.flaredb.storage.rocks;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;

/**
 * Bounds the native memory that scans and compactions of large values pin.
 *
 * <p>An iterator holds one block of each level 0 file and of each lower level, and a block is at
 * least as large as its value. RocksDB does not limit these blocks, because a strict block cache
 * would fail the reads of a state machine too. A write of a large value therefore waits until level
 * 0 is short, and a scan waits until its blocks fit beside those of other scans. A store without
 * large values never waits. Thread-safe.
 */
public final class LargeValueLimiter {
    private static final int LARGE_BYTES = 128 << 10;

    /** RocksDB does not compact fewer files. */
    private static final int MIN_LEVEL_0_FILES = 4;

    /** The budget holds the level 0 blocks of a compaction and of two scans. */
    private static final int ITERATORS = 3;

    /** The usual number of levels below level 0. */
    private static final int LOWER_LEVELS = 3;

    private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    /**
     * Limits the wait of a write to about a second, because its region's renewals wait behind it.
     */
    static final int MAX_POLLS = 500;

    /** A large value that has not been written or read for this long may be gone. */
    private static final long MEMORY_NANOS = TimeUnit.MINUTES.toNanos(10);

    /** The memory of one scan. */
    public interface Reservation extends AutoCloseable {
        @Override
        void close();
    }

    private final RocksStore store;
    private final long budgetBytes;
    private final Runnable pause;
    private final int scanBudgetKib;
    private final Semaphore scanKib;

    /** By column family, the largest value that was written or read recently. */
    private final AtomicIntegerArray largestBytes =
            new AtomicIntegerArray(ColumnFamily.values().length);

    private final AtomicLongArray observedNanos = new AtomicLongArray(ColumnFamily.values().length);

    /** The file limit of the last large write, or 0 if level 0 has been compacted since. */
    private volatile int currentFileLimit;

    LargeValueLimiter(RocksStore store, long budgetBytes) {
        this(store, budgetBytes, () -> LockSupport.parkNanos(POLL_NANOS));
    }

    LargeValueLimiter(RocksStore store, long budgetBytes, Runnable pause) {
        this.pause = pause;
        this.store = store;
        this.budgetBytes = budgetBytes;
        this.scanBudgetKib = Math.clamp(budgetBytes / ITERATORS * 2 / 1_024, 1, Integer.MAX_VALUE);
        this.scanKib = new Semaphore(scanBudgetKib, /* fair= */ true);
    }

    /** Records the size of a value. After a restart, only reads reveal the stored ones. */
    void observe(ColumnFamily family, int valueBytes) {
        if (valueBytes >= LARGE_BYTES) {
            observedNanos.set(family.ordinal(), System.nanoTime());
            largestBytes.accumulateAndGet(family.ordinal(), valueBytes, Math::max);
        }
    }

    /**
     * Blocks until level 0 may receive the large values among the mutations, or for about a second.
     */
    void awaitLevel0(List<Mutation> mutations) {
        int polls = 0;
        for (int i = 0; i < mutations.size(); i++) {
            Mutation mutation = mutations.get(i);
            byte[] value = mutation.stored();
            if (value != null && value.length >= LARGE_BYTES) {
                observe(mutation.family(), value.length);
                for (;
                        polls < MAX_POLLS && isLevel0Full(mutation.family(), value.length);
                        polls++) {
                    pause.run();
                }
            }
        }
    }

    private boolean isLevel0Full(ColumnFamily family, int valueBytes) {
        long limit = Math.max(MIN_LEVEL_0_FILES, budgetBytes / ITERATORS / valueBytes);
        if (limit >= RocksOptionsFactory.LEVEL_0_STOP_FILES) {
            return false;
        }
        currentFileLimit = (int) limit;
        // The memtables are read first, so that a flush in between is not missed.
        return store.unflushedMemtables(family) + store.level0Files(family) >= limit;
    }

    /**
     * Scales a number of level 0 files so that the limit for the current large values corresponds
     * to RocksDB's stop threshold.
     */
    long scaleToStopThreshold(long files) {
        if (files < MIN_LEVEL_0_FILES) {
            currentFileLimit = 0;
        }
        int limit = currentFileLimit;
        int floor = MIN_LEVEL_0_FILES - 1;
        return limit == 0 || files <= floor
                ? files
                : floor
                        + (files - floor)
                                * (RocksOptionsFactory.LEVEL_0_STOP_FILES - floor)
                                / (limit - floor);
    }

    /**
     * Blocks until the blocks of one more iterator fit, or no other scan is running. The caller
     * must read a bounded amount, and must not reserve again before it closes the reservation.
     */
    public Reservation reserveScan(ColumnFamily family) {
        int valueKib = largestBytes.get(family.ordinal()) >> 10;
        if (valueKib == 0) {
            return () -> {};
        }
        if (System.nanoTime() - observedNanos.get(family.ordinal()) > MEMORY_NANOS) {
            largestBytes.set(
                    family.ordinal(), 0); // for the next scans, unless this one finds it again
        }
        int kib =
                (int)
                        Math.min(
                                scanBudgetKib,
                                (store.level0Files(family) + LOWER_LEVELS) * valueKib);
        scanKib.acquireUninterruptibly(kib);
        return () -> scanKib.release(kib);
    }
}
