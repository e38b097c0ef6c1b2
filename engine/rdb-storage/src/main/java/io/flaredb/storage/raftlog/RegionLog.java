package io.flaredb.storage.raftlog;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;
import org.rocksdb.WriteBatch;

/**
 * One region's log in a {@link RaftLogStore}. Each operation is a single atomic write batch, and
 * each truncation is a single range deletion. {@link LogKeys} shows the layout. {@link RaftLog}
 * validates all arguments.
 *
 * <p>Every write is durable when its method returns, but the getters may reflect it earlier. One
 * thread at a time modifies the entries, and another thread may save the hard state concurrently.
 * Any thread may read. Reads and writes throw {@link IllegalStateException} once the store is
 * closed.
 */
final class RegionLog {
    private final RaftLogStore store;
    private final RegionId region;

    private volatile Bounds bounds;
    private volatile HardState hardState;

    /** The in-memory summary of the region's entries. */
    private record Bounds(
            long first, long last, List<Long> configurations, boolean hasRetainedEntries) {}

    RegionLog(RaftLogStore store, RegionId region) {
        this.store = store;
        this.region = region;
        this.bounds = store.read(this::loadBounds);
        this.hardState = store.read(this::loadHardState);
    }

    /** Returns the index of the first entry, or of the next entry if the log is empty. */
    long firstIndex() {
        return bounds.first();
    }

    /** Returns the index of the last entry, or {@code firstIndex() - 1} if the log is empty. */
    long lastIndex() {
        return bounds.last();
    }

    /** Returns the indexes of the configuration entries in ascending order. */
    List<Long> configurations() {
        return bounds.configurations();
    }

    /** Returns the last saved hard state, or {@link HardState#NONE}. Does not read the disk. */
    HardState hardState() {
        return hardState;
    }

    /** Returns whether entries dropped by the last {@link #truncatePrefix} are still readable. */
    boolean hasRetainedEntries() {
        return bounds.hasRetainedEntries();
    }

    /** Returns the payload of a current or retained entry, or null if there is no such entry. */
    byte @Nullable [] read(long index) {
        return store.<byte @Nullable []>read(
                rocks -> rocks.get(store.entries(), LogKeys.entry(region, index)));
    }

    /**
     * Appends entries after the last one.
     *
     * @param beforeSync runs after the write and before the fsync, while no lock is held
     */
    void append(List<RaftLog.Entry> entries, Runnable beforeSync) throws DiskWriteException {
        Bounds old = bounds;
        List<Long> configurations = old.configurations();
        for (int i = 0; i < entries.size(); i++) {
            if (entries.get(i).configuration()) {
                configurations = new ArrayList<>(configurations);
                configurations.add(old.last() + 1 + i);
            }
        }
        update(
                new Bounds(
                        old.first(),
                        old.last() + entries.size(),
                        List.copyOf(configurations),
                        old.hasRetainedEntries()),
                batch -> {
                    long index = old.last();
                    for (RaftLog.Entry entry : entries) {
                        batch.put(store.entries(), LogKeys.entry(region, ++index), entry.bytes());
                    }
                },
                beforeSync);
    }

    /** Replaces the payloads of the current and the retained entries. */
    void rewrite(BiFunction<Long, byte[], byte[]> rewrite) throws DiskWriteException {
        for (long index = lastIndex(); ; index--) {
            byte[] stored = read(index);
            if (stored == null) {
                break;
            }
            byte[] key = LogKeys.entry(region, index);
            byte[] rewritten = rewrite.apply(index, stored);
            if (!Arrays.equals(rewritten, stored)) {
                store.write(batch -> batch.put(store.entries(), key, rewritten));
            }
        }
        store.sync();
    }

    /**
     * Drops the entries below {@code firstKept} but retains them for reading. Deletes the entries
     * that the previous call retained.
     *
     * @param firstKept at least {@link #firstIndex()}; may be greater than {@link #lastIndex()}
     */
    void truncatePrefix(long firstKept) throws DiskWriteException {
        Bounds old = bounds;
        boolean dropsEntries = firstKept != old.first() && old.last() + 1 != old.first();
        delete(
                LogKeys.entry(region, 0),
                LogKeys.entry(region, old.first()),
                new Bounds(
                        firstKept,
                        maxUnsigned(old.last(), firstKept - 1),
                        configurationsWhere(index -> Long.compareUnsigned(index, firstKept) >= 0),
                        dropsEntries));
    }

    /**
     * Deletes the entries above {@code lastKept}.
     *
     * @param lastKept between {@code firstIndex() - 1} and {@link #lastIndex()}
     */
    void truncateSuffix(long lastKept) throws DiskWriteException {
        Bounds old = bounds;
        delete(
                LogKeys.entry(region, lastKept + 1),
                LogKeys.afterEntries(region),
                new Bounds(
                        old.first(),
                        lastKept,
                        configurationsWhere(index -> Long.compareUnsigned(index, lastKept) <= 0),
                        old.hasRetainedEntries()));
    }

    /** Deletes all entries, including retained ones. The next entry has index {@code next}. */
    void reset(long next) throws DiskWriteException {
        store.write(batch -> batch.delete(store.state(), LogKeys.commitPosition(region)));
        delete(
                LogKeys.entry(region, 0),
                LogKeys.afterEntries(region),
                new Bounds(next, next - 1, List.of(), false));
    }

    /** Saves the term and the vote atomically. */
    void save(HardState state) throws DiskWriteException {
        store.write(batch -> putState(batch, LogKeys.hardState(region), state.encode()));
        hardState = state;
        store.sync();
    }

    /** Unlike the other writes, this one is durable only after the next fsync. */
    void save(CommitPosition position) throws DiskWriteException {
        byte[] encoded = encode(List.of(position.index(), position.term(), position.storedIndex()));
        store.write(batch -> putState(batch, LogKeys.commitPosition(region), encoded));
    }

    CommitPosition readCommitPosition() {
        List<Long> stored =
                store.read(
                        rocks -> decode(rocks.get(store.state(), LogKeys.commitPosition(region))));
        return switch (stored.size()) {
            case 0 -> CommitPosition.NONE;
            case 3 -> new CommitPosition(stored.get(0), stored.get(1), stored.get(2));
            default -> throw corrupt("commit position");
        };
    }

    private void delete(byte[] startInclusive, byte[] endExclusive, Bounds next)
            throws DiskWriteException {
        update(
                next,
                batch -> batch.deleteRange(store.entries(), startInclusive, endExclusive),
                () -> {});
        store.entriesDeleted();
    }

    /** Durably writes a change to the entries together with the bounds that result from it. */
    private void update(Bounds next, RaftLogStore.BatchBuilder entries, Runnable beforeSync)
            throws DiskWriteException {
        Bounds old = bounds;
        store.write(batch -> {
            entries.addTo(batch);
            if (next.first() != old.first()) {
                List<Long> first = next.first() == 1 ? List.of() : List.of(next.first());
                putState(batch, LogKeys.firstIndex(region), encode(first));
            }
            if (!next.configurations().equals(old.configurations())) {
                putState(batch, LogKeys.configurations(region), encode(next.configurations()));
            }
        });
        bounds = next;
        store.sync(beforeSync);
    }

    /** Stores an empty value as an absent key, so that a destroyed region leaves no keys behind. */
    private void putState(WriteBatch batch, byte[] key, byte[] value) throws RocksDBException {
        if (value.length == 0) {
            batch.delete(store.state(), key);
        } else {
            batch.put(store.state(), key, value);
        }
    }

    private List<Long> configurationsWhere(LongPredicate kept) {
        return bounds.configurations().stream().filter(kept::test).toList();
    }

    private HardState loadHardState(RocksDB rocks) throws RocksDBException {
        byte[] stored = rocks.get(store.state(), LogKeys.hardState(region));
        if (stored == null) {
            return HardState.NONE;
        }
        if (stored.length < Long.BYTES) {
            throw invalidLength(stored);
        }
        return HardState.decode(ByteBuffer.wrap(stored));
    }

    private Bounds loadBounds(RocksDB rocks) throws RocksDBException {
        List<Long> storedFirst = decode(rocks.get(store.state(), LogKeys.firstIndex(region)));
        long first = storedFirst.isEmpty() ? 1 : storedFirst.getFirst();
        if (first == 0 || storedFirst.size() > 1) {
            throw corrupt("first index");
        }
        long last = first - 1;
        boolean retained = false;
        try (Slice lower = new Slice(LogKeys.entry(region, 0));
                Slice upper = new Slice(LogKeys.afterEntries(region));
                ReadOptions options =
                        new ReadOptions().setIterateLowerBound(lower).setIterateUpperBound(upper);
                RocksIterator entries = rocks.newIterator(store.entries(), options)) {
            entries.seekToFirst();
            if (entries.isValid()) {
                retained = Long.compareUnsigned(indexOf(entries.key()), first) < 0;
                entries.seekToLast();
            }
            if (entries.isValid()) {
                last = maxUnsigned(last, indexOf(entries.key()));
            }
            entries.status();
        }
        List<Long> configurations =
                decode(rocks.get(store.state(), LogKeys.configurations(region)));
        for (long index : configurations) {
            if (Long.compareUnsigned(index, first) < 0 || Long.compareUnsigned(index, last) > 0) {
                throw corrupt("configuration index");
            }
        }
        return new Bounds(first, last, configurations, retained);
    }

    private long indexOf(byte[] entryKey) {
        if (entryKey.length != LogKeys.ENTRY_KEY_BYTES) {
            throw corrupt("entry key");
        }
        return LogKeys.index(entryKey);
    }

    private DataCorruptionException corrupt(String field) {
        return new DataCorruptionException(
                "%s is corrupt: the log of region %s has an invalid %s"
                        .formatted(store.path(), region, field));
    }

    private static byte[] encode(List<Long> indexes) {
        ByteBuffer out = ByteBuffer.allocate(indexes.size() * Long.BYTES);
        indexes.forEach(out::putLong);
        return out.array();
    }

    private List<Long> decode(byte @Nullable [] stored) {
        if (stored == null) {
            return List.of();
        }
        if (stored.length % Long.BYTES != 0) {
            throw invalidLength(stored);
        }
        List<Long> indexes = new ArrayList<>();
        for (ByteBuffer in = ByteBuffer.wrap(stored); in.hasRemaining(); ) {
            indexes.add(in.getLong());
        }
        return List.copyOf(indexes);
    }

    private DataCorruptionException invalidLength(byte[] stored) {
        return new DataCorruptionException(
                "%s is corrupt: a raft_state value of region %s has the invalid length %d"
                        .formatted(store.path(), region, stored.length));
    }

    private static long maxUnsigned(long a, long b) {
        return Long.compareUnsigned(a, b) >= 0 ? a : b;
    }
}
