package io.flaredb.storage.raftlog;

import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import java.util.List;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * The persistent Raft state of one region: log entries, hard state and snapshot metadata. Entries
 * and snapshot metadata are opaque bytes that the replication layer interprets.
 *
 * <p>Every write is durable when its method returns, and shares an fsync with concurrent writes of
 * other regions. A method that throws {@link NotWritableException} had no effect. After any other
 * {@link StorageException} the outcome is unknown, and the storage engine rejects writes until it
 * is reopened.
 *
 * <p>Indexes are unsigned, start at 1 and are contiguous. One thread at a time modifies the
 * entries, and another thread may save the hard state concurrently. Any thread may read.
 */
public final class RaftLog {
    private final RegionId region;
    private final RegionLog log;
    private final Host host;

    // Copies of the values in log, which are published only after the write is durable.
    private volatile long firstIndex;
    private volatile long lastIndex;
    private volatile List<Long> configurations;

    /**
     * An entry to append.
     *
     * @param bytes the payload; it is not copied and must not be modified
     * @param configuration whether this is a configuration change; such entries are indexed so that
     *     they can be found without scanning the log
     */
    public record Entry(byte[] bytes, boolean configuration) {}

    /** A write to the {@link RaftLogStore}. */
    public interface Write {
        void run() throws DiskWriteException;
    }

    /**
     * The services that the storage engine provides to a log. Snapshot metadata is stored with the
     * data because a snapshot install must update both atomically.
     */
    public interface Host {
        /** Runs the write unless writes are suspended, and suspends them if it fails. */
        void write(Write write);

        /** Returns the region's snapshot metadata, or null if there is none. */
        byte @Nullable [] snapshot(RegionId region);

        /** Durably saves the region's snapshot metadata. */
        void saveSnapshot(RegionId region, byte[] snapshot);
    }

    /** Opens the log of a region. There must be only one instance per region at a time. */
    public RaftLog(RegionId region, RaftLogStore store, Host host) {
        this.region = region;
        this.log = store.log(region);
        this.host = host;
        this.firstIndex = log.firstIndex();
        this.lastIndex = log.lastIndex();
        this.configurations = log.configurations();
    }

    /** Returns the index of the first entry, or of the next entry if the log is empty. */
    public long firstIndex() {
        return firstIndex;
    }

    /** Returns the index of the last entry, or {@code firstIndex() - 1} if the log is empty. */
    public long lastIndex() {
        return lastIndex;
    }

    /** Returns the indexes of the configuration entries in ascending order. */
    public List<Long> configurations() {
        return configurations;
    }

    /**
     * Returns the payload of the entry at {@code index}, or null if there is no such entry. Entries
     * dropped by the most recent {@link #truncatePrefix} are still readable.
     */
    public byte @Nullable [] read(long index) {
        return log.read(index);
    }

    /** Appends entries like {@link #append(long, List, Runnable)}, without a callback. */
    public void append(long first, List<Entry> entries) {
        append(first, entries, () -> {});
    }

    /**
     * Appends entries.
     *
     * @param first the index of the first new entry
     * @param beforeSync runs after the write and before the fsync, so that its own appends to other
     *     regions share that fsync; it must not throw
     * @throws IllegalArgumentException if {@code first} is not {@code lastIndex() + 1}
     * @throws StorageException if the write failed
     */
    public void append(long first, List<Entry> entries, Runnable beforeSync) {
        if (first != lastIndex + 1) {
            throw new IllegalArgumentException(
                    "cannot append at index %s: the Raft log of region %s ends at index %s"
                            .formatted(
                                    Long.toUnsignedString(first),
                                    region,
                                    Long.toUnsignedString(lastIndex)));
        }
        FailPoint.LOG_APPENDING.reached();
        write(() -> log.append(entries, beforeSync));
        FailPoint.LOG_APPENDED.reached();
    }

    /**
     * Drops the entries below {@code firstKept}. They remain readable until the next call, because
     * a replicator may have just read {@link #firstIndex()} and must still find that entry. Calling
     * this method again with the same index deletes them.
     */
    public void truncatePrefix(long firstKept) {
        int order = Long.compareUnsigned(firstKept, firstIndex);
        if (order < 0 || (order == 0 && !log.hasRetainedEntries())) {
            return;
        }
        FailPoint.LOG_COMPACTING.reached();
        write(() -> log.truncatePrefix(firstKept));
        FailPoint.LOG_COMPACTED.reached();
    }

    /**
     * Deletes the entries above {@code lastKept}.
     *
     * @throws IllegalArgumentException if {@code lastKept} is less than {@code firstIndex() - 1}
     */
    public void truncateSuffix(long lastKept) {
        if (Long.compareUnsigned(lastKept, lastIndex) >= 0) {
            return;
        }
        if (Long.compareUnsigned(lastKept + 1, firstIndex) < 0) {
            throw new IllegalArgumentException(
                    "cannot truncate after index %s: the Raft log of region %s starts at index %s"
                            .formatted(
                                    Long.toUnsignedString(lastKept),
                                    region,
                                    Long.toUnsignedString(firstIndex)));
        }
        write(() -> log.truncateSuffix(lastKept));
    }

    /** Deletes all entries. The next entry must be appended at index {@code next}. */
    public void reset(long next) {
        write(() -> log.reset(next));
    }

    /**
     * Replaces the bytes of the current and the retained entries, durably on return.
     *
     * @param rewrite receives the index and the bytes of an entry
     */
    public void rewrite(BiFunction<Long, byte[], byte[]> rewrite) {
        host.write(() -> log.rewrite(rewrite));
    }

    private void write(Write write) {
        host.write(write);
        firstIndex = log.firstIndex();
        lastIndex = log.lastIndex();
        configurations = log.configurations();
    }

    /** Returns the last saved hard state, or {@link HardState#NONE}. Does not read the disk. */
    public HardState hardState() {
        return log.hardState();
    }

    /** Saves the term and the vote atomically. A write stall of the data does not delay it. */
    public void save(HardState state) {
        host.write(() -> log.save(state));
    }

    /**
     * Saves a commit position without an fsync. It survives the end of the process, and a power
     * loss after any later write. The thread that applies the log may call this concurrently.
     */
    public void save(CommitPosition position) {
        host.write(() -> log.save(position));
    }

    /** Reads the last saved commit position. The log may lack that entry, or have another one. */
    public CommitPosition readCommitPosition() {
        return log.readCommitPosition();
    }

    /** Returns the last saved snapshot metadata, or null if the log was never compacted. */
    public byte @Nullable [] snapshot() {
        return host.snapshot(region);
    }

    /**
     * Saves the snapshot metadata from which the replica can restart without the preceding entries.
     *
     * @param snapshot is not copied and must not be modified
     */
    public void saveSnapshot(byte[] snapshot) {
        host.saveSnapshot(region, snapshot);
        FailPoint.SNAPSHOT_SAVED.reached();
    }
}
