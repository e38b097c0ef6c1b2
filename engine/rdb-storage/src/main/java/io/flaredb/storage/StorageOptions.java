package io.flaredb.storage;

import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/**
 * The memory sizes of a storage engine.
 *
 * @param blockCacheBytes the size of the block cache, which holds the uncompressed blocks, indexes
 *     and filters of all column families; between 1 MiB and 1 TiB
 * @param rowCacheBytes the size of the off-heap row cache for small entries, allocated as it fills;
 *     between 2 KiB and 1 TiB, or 0 to disable it
 * @param writeBufferBytes the size of one memtable of each column family; between 64 KiB and 4 GiB.
 *     The engine lowers it to 1/64 of the disk.
 */
public record StorageOptions(long blockCacheBytes, long rowCacheBytes, long writeBufferBytes) {
    private static final long KIB = 1024;
    private static final long MIB = 1024 * KIB;
    private static final long GIB = 1024 * MIB;

    /**
     * Limits the drain threshold to half a memtable. A higher threshold absorbs more overwrites.
     */
    private static final int MEMTABLE_DIVISOR = 2;

    /**
     * During a write stall, the write buffer's two tables and the encoded batch each reach twice
     * the drain threshold.
     */
    private static final int PEAK_THRESHOLDS = 6;

    /** With memtables of this share of the disk, the reserve for flushes fits into a small disk. */
    private static final int MEMTABLES_PER_DISK = 64;

    /** The memory that does not shrink with a server: its code, threads and smallest heap. */
    private static final long FIXED_BYTES = 288 * MIB;

    public StorageOptions {
        check("storage.block-cache-bytes", blockCacheBytes, MIB, 1024 * GIB);
        if (rowCacheBytes != 0) {
            check("storage.row-cache-bytes", rowCacheBytes, "0 or between ", 2 * KIB, 1024 * GIB);
        }
        check("storage.write-buffer-bytes", writeBufferBytes, 64 * KIB, 4 * GIB);
    }

    /** Returns a copy whose memtables are at most 1/64 of a disk of the given capacity. */
    public StorageOptions fittedToDisk(long diskBytes) {
        long limit = Math.max(MIB, diskBytes / MEMTABLES_PER_DISK);
        return new StorageOptions(
                blockCacheBytes, rowCacheBytes, Math.min(writeBufferBytes, limit));
    }

    /** Returns a 128 MiB block cache, a 64 MiB row cache and 32 MiB memtables. */
    public static StorageOptions defaults() {
        return ofMachine(Long.MAX_VALUE);
    }

    /**
     * Returns the defaults, scaled down if the process has less than 2 GiB of memory.
     *
     * @param limitBytes applies if the machine or container has more
     */
    public static StorageOptions ofThisMachine(long limitBytes) {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        return ofMachine(Math.min(limitBytes, system.getTotalMemorySize()));
    }

    static StorageOptions ofMachine(long machineBytes) {
        double share = Math.min(1, (machineBytes - FIXED_BYTES) / (2.0 * GIB - FIXED_BYTES));
        long memtableBytes = Math.max(MIB, (long) (32 * MIB * share));
        return new StorageOptions(4 * memtableBytes, 2 * memtableBytes, memtableBytes);
    }

    /**
     * Returns the size at which the write buffer is drained to RocksDB.
     *
     * @param heapBudgetBytes bounds the buffer's peak
     */
    public long drainThresholdBytes(long heapBudgetBytes) {
        return Math.min(writeBufferBytes / MEMTABLE_DIVISOR, heapBudgetBytes / PEAK_THRESHOLDS);
    }

    private static void check(String key, long value, long min, long max) {
        check(key, value, "between ", min, max);
    }

    private static void check(String key, long value, String prefix, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    key + " is " + value + "; it must be " + prefix + min + " and " + max);
        }
    }
}
