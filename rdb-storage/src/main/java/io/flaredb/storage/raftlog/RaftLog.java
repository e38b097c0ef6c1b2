package io.flaredb.storage.raftlog;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.RocksHandle;
import io.flaredb.storage.engine.StorageEngine.Filling;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.rocks.RocksStore;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The log of one group and what goes with it. Entries and snapshots are opaque to the engine: bytes
 * that the replication layer gives meaning to.
 *
 * <p>Every change is durable when its method returns, and shares its fsync with those of other
 * groups that come at the same time. A method that throws {@link NotWritableException} had no
 * effect; with any other failure it may have had, and from then on the engine refuses writes until
 * it is opened anew.
 *
 * <p>Indexes are unsigned, start at 1 and have no gaps. One thread at a time changes a log, another
 * may save the hard state meanwhile; any thread reads.
 */
public final class RaftLog {
    private final RocksHandle live;
    private final Consumer<Filling> writer;
    private final SegmentedLog log;
    private final Consumer<Change> changer;
    private final RegionId region;
    private final RegionLogIndex entries;

    // Changed by the thread that changes the log, after the write that made it so.
    private volatile long firstIndex;
    private volatile long lastIndex;
    private volatile List<Long> configurations;

    /**
     * An entry to append.
     *
     * @param bytes not copied: must not change
     * @param configuration whether it changes the group's members; such entries are found without
     *     reading the whole log
     */
    public record Entry(byte[] bytes, boolean configuration) {}

    /** A change of the log in its files. */
    public interface Change {
        void make() throws RocksDBException;
    }

    /**
     * @param writer writes the snapshot, durably
     * @param changer makes changes of the log, unless writes are refused
     */
    public RaftLog(
            RocksHandle live,
            Consumer<Filling> writer,
            SegmentedLog log,
            Consumer<Change> changer,
            RegionId region) {
        this.live = live;
        this.writer = writer;
        this.log = log;
        this.changer = changer;
        this.region = region;
        this.entries = log.entries(region);
        this.firstIndex = entries.firstIndex();
        this.lastIndex = entries.lastIndex();
        this.configurations = entries.configurations();
    }

    /** Index of the first entry, or of the first one there will be. */
    public long firstIndex() {
        return firstIndex;
    }

    /** Index of the last entry; one below {@link #firstIndex()} if there is none. */
    public long lastIndex() {
        return lastIndex;
    }

    /** Indexes of the entries that change the group's members, ascending. */
    public List<Long> configurations() {
        return configurations;
    }

    /**
     * The bytes appended at {@code index}; null: the log does not reach there. What was cut off
     * last can still be read.
     */
    public byte @Nullable [] read(long index) {
        return log.read(entries, index);
    }

    /** Appends entries as {@link #append(long, List, Runnable)}, with nothing else to do. */
    public void append(long first, List<Entry> entries) {
        append(first, entries, () -> {});
    }

    /**
     * Appends entries.
     *
     * @param first index of the first of them; must be one above {@link #lastIndex()}
     * @param beforeSync run once they are written, before the disk is waited for: what it writes to
     *     other logs shares the fsync. Must not throw
     * @throws IllegalArgumentException if it is not
     * @throws StorageException if the disk failed
     */
    public void append(long first, List<Entry> entries, Runnable beforeSync) {
        if (first != lastIndex + 1) {
            throw new IllegalArgumentException(
                    "log of region %s ends at %s: cannot append at %s"
                            .formatted(
                                    region,
                                    Long.toUnsignedString(lastIndex),
                                    Long.toUnsignedString(first)));
        }
        FailPoint.LOG_APPENDING.reached();
        change(() -> log.append(this.entries, entries, beforeSync));
        FailPoint.LOG_APPENDED.reached();
    }

    /**
     * Drops the entries below {@code firstKept}. Their bytes stay until the next time: who has
     * looked up the first index just before, to send an entry to another replica, must not take it
     * for lost. To cut again at the same index gives these up.
     */
    public void truncatePrefix(long firstKept) {
        int order = Long.compareUnsigned(firstKept, firstIndex);
        if (order < 0 || (order == 0 && !entries.hasCutOff())) {
            return;
        }
        FailPoint.LOG_CUTTING.reached();
        change(() -> log.cutPrefix(entries, firstKept));
        FailPoint.LOG_CUT.reached();
    }

    /**
     * Drops the entries above {@code lastKept}.
     *
     * @throws IllegalArgumentException if that is more than there are
     */
    public void truncateSuffix(long lastKept) {
        if (Long.compareUnsigned(lastKept, lastIndex) >= 0) {
            return;
        }
        if (Long.compareUnsigned(lastKept + 1, firstIndex) < 0) {
            throw new IllegalArgumentException(
                    "log of region %s begins at %s: cannot end at %s"
                            .formatted(
                                    region,
                                    Long.toUnsignedString(firstIndex),
                                    Long.toUnsignedString(lastKept)));
        }
        change(() -> log.cutSuffix(entries, lastKept));
    }

    /** Drops all entries; the next one is appended at {@code next}. */
    public void reset(long next) {
        change(() -> log.reset(entries, next));
    }

    private void change(Change change) {
        changer.accept(change);
        firstIndex = entries.firstIndex();
        lastIndex = entries.lastIndex();
        configurations = entries.configurations();
    }

    /** What was saved last; {@link HardState#NONE} if nothing was. */
    public HardState hardState() {
        return entries.hardState();
    }

    /** Saves term and vote, both or neither. Does not wait for RocksDB. */
    public void save(HardState state) {
        changer.accept(() -> log.save(entries, state));
    }

    /** What {@link #saveSnapshot} saved last; null: the log was never cut. */
    public byte @Nullable [] snapshot() {
        return state(Kind.SNAPSHOT);
    }

    /**
     * Saves what a replica can start from without the log before it.
     *
     * @param snapshot not copied: must not change
     */
    public void saveSnapshot(byte[] snapshot) {
        writer.accept((database, batch) -> putState(database, batch, Kind.SNAPSHOT, snapshot));
        FailPoint.SNAPSHOT_NOTED.reached();
    }

    private StateKey key(Kind kind) {
        return new StateKey(region, kind);
    }

    private byte @Nullable [] state(Kind kind) {
        return live.<byte @Nullable []>use(
                database -> database.get(ColumnFamily.RAFT_STATE, key(kind).encode()));
    }

    private void putState(RocksStore database, WriteBatch batch, Kind kind, byte[] value)
            throws RocksDBException {
        batch.put(database.handle(ColumnFamily.RAFT_STATE), key(kind).encode(), value);
    }
}
