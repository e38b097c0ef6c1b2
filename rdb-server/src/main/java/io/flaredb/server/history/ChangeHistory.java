package io.flaredb.server.history;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyObserver;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.ApplyState;
import java.util.List;
import java.util.Objects;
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
                    HistoryPosition.afterEntry(state.appliedIndex()));
        }
    }

    private final ReplicaStorage storage;
    private final RegionId region;
    private final HistoryRetention retention;
    private final HistoryCache cache;
    private volatile Runnable listener = () -> {};

    // Written by the apply thread.
    private volatile @Nullable StoredHistory stored; // null until the region is watched
    private volatile Head head = Head.of(ApplyState.NONE);
    private volatile boolean recording;
    private List<HistoryEvent> uncommitted = List.of();

    /** Creates a history that is not recording. */
    public ChangeHistory(ReplicaStorage storage, RegionId region, HistoryRetention retention) {
        this.storage = storage;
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
        StoredHistory loaded = new StoredHistory(storage, region, state.appliedIndex());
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
    public void beforeCommit(StorageBatch batch, List<KvChange> changes) {
        if (!recording) {
            load(batch.applyState());
        }
        uncommitted = HistoryEvent.of(changes);
        batch.writeRegionState(stored().append(uncommitted, retention.nowMillis()));
    }

    @Override
    public void onApplied(ApplyState state, List<KvChange> changes) {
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
        return from.isBefore(cache.start()) && stored().hasGap(range, from);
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
     * Reads the first changes of a range between two positions from disk.
     *
     * @param until must not be after the head
     * @param maxBytes the maximum size of the page. Its first event may be larger
     * @return null if some of the changes may be gone
     * @throws io.flaredb.storage.StorageException if the history is unreadable or corrupt
     */
    public @Nullable HistoryPage readStored(
            KeyRange range, HistoryPosition from, HistoryPosition until, int maxBytes) {
        return stored().read(range, from, until, maxBytes);
    }

    StoredHistory stored() {
        return Objects.requireNonNull(stored, "the region is not watched");
    }

    HistoryCache cache() {
        return cache;
    }
}
