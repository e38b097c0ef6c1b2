package io.flaredb.storage;

import com.sun.management.OperatingSystemMXBean;
import io.flaredb.storage.buffer.WriteBuffer;
import java.lang.management.ManagementFactory;
import org.jspecify.annotations.Nullable;

/**
 * How a storage engine uses memory.
 *
 * @param blockCacheBytes uncompressed blocks, indexes and filters kept in memory, for all column
 *     families together; 1 MiB to 1 TiB
 * @param recordCacheBytes small records kept in memory beside, so that RocksDB need not search for
 *     them; outside the heap, taken when the engine is opened; 0: none, or 1 MiB to 1 TiB
 * @param writeBufferBytes unflushed writes held per column family before they are flushed; 64 KiB
 *     to 4 GiB
 * @param raftLogEngine the Raft log engine of a new data directory, which must match that of an
 *     existing one; null selects the recorded engine, or {@link RaftLogEngine#ROCKSDB} for a new
 *     directory
 */
public record StorageOptions(
        long blockCacheBytes,
        long recordCacheBytes,
        long writeBufferBytes,
        @Nullable RaftLogEngine raftLogEngine) {
    private static final long KIB = 1024;
    private static final long MIB = 1024 * KIB;
    private static final long GIB = 1024 * MIB;

    /** Of a write buffer: with a larger one fewer records are in RocksDB twice. */
    private static final int PENDING_SHARE = 2;

    /** Of the heap: while RocksDB takes nothing, there may be six times as much. */
    private static final int PENDING_HEAP_SHARE = 32;

    /** What has waited, up to twice as much, goes to RocksDB in one array. */
    private static final long MOST_PENDING_BYTES = 256 * MIB;

    public StorageOptions {
        check("storage.block-cache-bytes", blockCacheBytes, MIB, 1024 * GIB);
        if (recordCacheBytes != 0) {
            check("storage.record-cache-bytes", recordCacheBytes, "0, ", MIB, 1024 * GIB);
        }
        check("storage.write-buffer-bytes", writeBufferBytes, 64 * KIB, 4 * GIB);
    }

    /** Creates options that do not request a specific Raft log engine. */
    public StorageOptions(long blockCacheBytes, long recordCacheBytes, long writeBufferBytes) {
        this(blockCacheBytes, recordCacheBytes, writeBufferBytes, null);
    }

    /** Returns a copy with a different {@link #raftLogEngine}. */
    public StorageOptions withRaftLogEngine(@Nullable RaftLogEngine engine) {
        return new StorageOptions(blockCacheBytes, recordCacheBytes, writeBufferBytes, engine);
    }

    /** 128 MiB for blocks, 64 MiB for records, write buffers of 32 MiB. */
    public static StorageOptions defaults() {
        return new StorageOptions(128 * MIB, 64 * MIB, 32 * MIB);
    }

    /**
     * The same, less on a machine, or in a container, with less than 2 GiB: in proportion to what
     * it has.
     */
    public static StorageOptions ofThisMachine() {
        return ofMachine(
                ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class)
                        .getTotalMemorySize());
    }

    static StorageOptions ofMachine(long machineBytes) {
        StorageOptions usual = defaults();
        double share = Math.min(1, machineBytes / (2.0 * GIB));
        return new StorageOptions(
                Math.max(MIB, (long) (usual.blockCacheBytes * share)),
                Math.max(MIB, (long) (usual.recordCacheBytes * share)),
                Math.max(MIB, (long) (usual.writeBufferBytes * share)));
    }

    /** From how many bytes on {@link WriteBuffer} go to RocksDB. */
    public long pendingBytes(long heapBytes) {
        return Math.min(
                writeBufferBytes / PENDING_SHARE,
                Math.min(heapBytes / PENDING_HEAP_SHARE, MOST_PENDING_BYTES));
    }

    private static void check(String key, long value, long min, long max) {
        check(key, value, "", min, max);
    }

    private static void check(String key, long value, String others, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    key + " is " + value + ": allowed are " + others + min + " to " + max);
        }
    }
}
