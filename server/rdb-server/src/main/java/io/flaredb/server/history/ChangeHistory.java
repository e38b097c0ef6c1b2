package io.flaredb.server.history;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyObserver;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The changes that one replica of a watched region has applied. They are stored in RocksDB, and the
 * newest ones are also cached. The apply thread appends, and never waits for a reader. Thread-safe.
 */
public final class ChangeHistory implements ApplyObserver {
    /**
     * The newest position of a history.
     *
     * @param versionBase the region's version base. Positions of another base may belong to a log
     *     that a recovery has replaced
     * @param position the position after the last applied log entry
     */
    public record Head(long versionBase, long epochVersion, HistoryPosition position) {
        private static Head of(ApplyState state) {
            return new Head(
                    state.versionBase(),
                    state.bounds().version(),
                    HistoryPosition.afterEntry(state.historyIndex()));
        }
    }

    private static final int CACHED_PAGE_EVENTS = 8_192;

    private final StorageEngine engine;
    private final RegionId region;
    private final HistoryRetention retention;
    private final HistoryCache cache;
    private volatile Runnable listener = () -> {};

    // Written by the apply thread.
    private volatile @Nullable StoredHistory stored; // null until the region is watched
    private volatile Head head = Head.of(ApplyState.NONE);
    private volatile boolean recording;
    private List<HistoryEvent> uncommitted = List.of();
    private boolean merging;

    /** Creates a history that is not recording. */
    public ChangeHistory(StorageEngine engine, RegionId region, HistoryRetention retention) {
        this.engine = engine;
        this.region = region;
        this.retention = retention;
        this.cache = new HistoryCache(retention.cacheBudget());
    }

    /** Returns whether the replica has applied the entry that marks the region as watched. */
    public boolean isRecording() {
        return recording;
    }

    /**
     * Sets the only listener, which runs on the apply thread after the head has changed. It must
     * not block.
     */
    public void setListener(Runnable listener) {
        this.listener = listener;
    }

    /** Loads the stored history when the replica starts or has installed a snapshot. */
    public void restartAt(ApplyState state) {
        if (state.isWatched()) {
            load(state);
        } else {
            close();
        }
        publish(state);
    }

    private void load(ApplyState state) {
        StoredHistory loaded = new StoredHistory(engine, region, state.historyIndex());
        stored = loaded;
        cache.restartAt(loaded.end());
        retention.register(this);
    }

    /** Releases the memory of a replica that has stopped. */
    public void close() {
        retention.unregister(this);
        cache.close();
    }

    @Override
    public void beforeSplit(StorageBatch batch, RegionId child, KeyRange childRange) {
        InheritedHistory inherited = new InheritedHistory(engine);
        inherited.add(region, childRange);
        var origin = new TrimSummary.Origin(region, Head.of(batch.applyState()).position());
        batch.writeRegionState(inherited.replace(new StoredHistory(engine, child, 0), origin));
    }

    @Override
    public void beforeMerge(StorageBatch batch, RegionId source) {
        InheritedHistory inherited = new InheritedHistory(engine);
        for (RegionId each : List.of(region, source)) {
            inherited.add(each, engine.applyState(each).bounds().range());
        }
        ApplyState merged = batch.applyState();
        Bytes end = merged.bounds().range().endExclusive();
        if (!end.isEmpty()) { // the children of earlier splits may still read here
            inherited.exclude(new KeyRange(end, Bytes.EMPTY), Head.of(merged).position());
        }
        batch.writeRegionState(
                inherited.replace(
                        recording ? stored() : new StoredHistory(engine, region, 0),
                        TrimSummary.Origin.NONE));
        merging = true;
    }

    @Override
    public void beforeCommit(StorageBatch batch, List<KvChange> changes) {
        if (merging) {
            return;
        }
        if (!recording) {
            load(batch.applyState());
        }
        uncommitted = HistoryEvent.of(region, changes);
        batch.writeRegionState(stored().append(uncommitted, retention.nowMillis()));
    }

    @Override
    public void onApplied(ApplyState state, List<KvChange> changes) {
        if (merging) {
            merging = false;
            restartAt(state);
            return;
        }
        cache.append(uncommitted);
        uncommitted = List.of();
        stored().onCommitted();
        publish(state);
    }

    private void publish(ApplyState state) {
        head = Head.of(state);
        recording = state.isWatched();
        listener.run();
    }

    public Head head() {
        return head;
    }

    /** Returns whether a change in a range, at or after a position, may be gone. Never blocks. */
    public boolean hasGap(KeyRange range, HistoryPosition from) {
        return from.isBefore(cache.start()) && locate(range, from, head.position()) == null;
    }

    /** A history that has all changes of a range from some position until another. */
    private record Segment(StoredHistory history, HistoryPosition until) {}

    /**
     * A child inherits only the newest changes. It reads older ones from its ancestors on this
     * store.
     */
    private @Nullable Segment locate(KeyRange range, HistoryPosition from, HistoryPosition until) {
        Segment segment = new Segment(stored(), until);
        while (segment.history().hasGap(range, from)) {
            TrimSummary.Origin origin = segment.history().summary().origin();
            ChangeHistory parent = retention.find(origin.parent());
            if (parent == null
                    || !from.isBefore(origin.split())
                    || segment.history().hasGap(range, origin.split())) {
                return null;
            }
            segment =
                    new Segment(parent.stored(), Comparators.min(segment.until(), origin.split()));
        }
        return segment;
    }

    RegionId region() {
        return region;
    }

    /**
     * Returns the first events between two positions, in order. Never blocks.
     *
     * @param limit the maximum number of events
     * @return null if the cache does not reach back to {@code from}
     */
    public @Nullable List<HistoryEvent> readCached(
            HistoryPosition from, HistoryPosition until, int limit) {
        return cache.read(from, until, limit);
    }

    /**
     * Like {@link #readStored}, but prefers the cache, which may have changes that the disk has
     * not.
     */
    public @Nullable HistoryPage read(
            KeyRange range,
            Predicate<Bytes> keys,
            HistoryPosition from,
            HistoryPosition until,
            int maxBytes) {
        List<HistoryEvent> cached = cache.read(from, until, CACHED_PAGE_EVENTS);
        if (cached == null) {
            return readStored(range, keys, from, until, maxBytes);
        }
        HistoryPosition end = cached.size() < CACHED_PAGE_EVENTS ? until : cached.getLast().after();
        return HistoryPage.collect(cached.iterator(), keys, from, end, maxBytes, (_, _) -> false);
    }

    /**
     * Reads the first changes of a range between two positions from disk.
     *
     * @param keys selects the keys of the range, and any others that the page should have
     * @param until must not be after the head
     * @param maxBytes the maximum size of the page. Its first event may be larger
     * @return null if some of the changes may be gone
     * @throws io.flaredb.storage.StorageException if the history is unreadable or corrupt
     */
    @Nullable HistoryPage readStored(
            KeyRange range,
            Predicate<Bytes> keys,
            HistoryPosition from,
            HistoryPosition until,
            int maxBytes) {
        Segment segment = locate(range, from, until);
        return segment == null
                ? null
                : segment.history().read(range, keys, from, segment.until(), maxBytes);
    }

    StoredHistory stored() {
        return Objects.requireNonNull(stored, "the region is not watched");
    }

    HistoryCache cache() {
        return cache;
    }
}
