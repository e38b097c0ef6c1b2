package io.flaredb.storage.raftlog;

import io.flaredb.storage.RegionId;
import java.util.function.LongConsumer;

/**
 * Durable storage for the Raft logs and hard states of all regions of a store. There is one
 * implementation per {@link io.flaredb.storage.RaftLogEngine}.
 *
 * <p>Every implementation guarantees the following:
 *
 * <ul>
 *   <li>Concurrent writes of different regions share one fsync (group commit).
 *   <li>A write never waits for the RocksDB instance that holds the data, so a write stall there
 *       blocks neither appends nor elections.
 *   <li>Opening discards a torn write at the tail, which was never acknowledged. It throws {@link
 *       io.flaredb.storage.DataCorruptionException} for any other corruption.
 *   <li>After a write or fsync has failed, all later writes fail until the store is reopened.
 * </ul>
 *
 * <p>Implementations are thread-safe.
 */
public interface RaftLogStore extends AutoCloseable {
    /**
     * Returns the log of a region, which is empty if the region never had one. The caller must use
     * only one returned object per region at a time.
     */
    RegionLog log(RegionId region);

    /**
     * Returns an unsigned position that increases with every durable write. It never decreases, not
     * even across a crash, as long as the disk honors fsync. The placement driver uses it to detect
     * a data directory that was rolled back.
     */
    long durablePosition();

    /**
     * Returns how long the current write or fsync has been running, or 0 if there is none. Never
     * blocks.
     */
    long busyNanos();

    /**
     * Reports the duration of every successful fsync in nanoseconds. The observer must not block,
     * and replaces the previous one.
     */
    void observeFsyncs(LongConsumer observer);

    /** Returns whether the logs are large enough that log compaction may free disk space. */
    boolean hasReclaimableSpace();

    /** Returns the approximate disk space of the logs, including that of deleted entries. */
    long sizeBytes();

    /**
     * Frees the disk space of deleted entries now. Blocks, and may rewrite the remaining entries. A
     * failure is only logged, because it loses no data.
     */
    void reclaimSpace();

    /**
     * Stops all background activity that creates or deletes files. Called when another directory
     * has replaced the data directory at its path. Idempotent.
     */
    void abandon();

    /** Waits for writes in flight and releases all resources. Idempotent. */
    @Override
    void close();
}
