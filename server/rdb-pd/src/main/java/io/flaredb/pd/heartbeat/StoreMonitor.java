package io.flaredb.pd.heartbeat;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Derives the state of each store from its heartbeats, and caches the statistics of heartbeats that
 * were not persisted. A new instance waits for the full down time before it reports a store as
 * down. Thread-safe.
 */
public final class StoreMonitor {
    private record Heartbeat(StoreStats stats, long millis) {}

    private final HeartbeatTracker liveness;
    private final long disconnectedNanos;
    private final long downNanos;
    private final Map<Long, Heartbeat> latest = new ConcurrentHashMap<>();

    /**
     * Creates a monitor.
     *
     * @param timeout the time after which a store is disconnected, unless that would leave less
     *     than half of the down time
     */
    public StoreMonitor(HeartbeatTracker liveness, Duration timeout, Duration maxStoreDownTime) {
        this.liveness = liveness;
        this.downNanos = maxStoreDownTime.toNanos();
        this.disconnectedNanos =
                Math.clamp(
                        downNanos / 2, PdOptions.MIN_STORE_DOWN_TIME.toNanos(), timeout.toNanos());
    }

    public StoreState stateOf(long storeId) {
        if (liveness.isUp(storeId, disconnectedNanos)) {
            return StoreState.STORE_STATE_UP;
        }
        return liveness.unresponsiveNanos(storeId) > downNanos
                ? StoreState.STORE_STATE_DOWN
                : StoreState.STORE_STATE_DISCONNECTED;
    }

    /** Returns whether a store is disconnected for another reason than the start of this term. */
    public boolean hasMissedHeartbeats(long storeId) {
        return unresponsiveNanos(storeId) > disconnectedNanos;
    }

    public long unresponsiveNanos(long storeId) {
        return liveness.unresponsiveNanos(storeId);
    }

    /**
     * Records a heartbeat. The change is empty unless the log position, which detects a rolled-back
     * store, the store's ability to write, its impairment, its inconsistencies, its services or its
     * version has changed.
     */
    public List<RawEntry> decideHeartbeat(
            StoreRecord store, StoreHeartbeatRequest heartbeat, long nowMillis) {
        StoreStats stats = heartbeat.getStats();
        latest.put(store.id(), new Heartbeat(stats, nowMillis));
        StoreRecord updated =
                store.withHeartbeat(stats, nowMillis)
                        .with(next ->
                                heartbeat.hasVersion()
                                        ? next.setVersion(heartbeat.getVersion())
                                        : next);
        boolean isUnchanged =
                store.hasStats()
                        && updated.status().getVersion().equals(store.status().getVersion())
                        && updated.stats().getLogPosition() == store.stats().getLogPosition()
                        && stats.getImpairment().isEmpty()
                                == store.stats().getImpairment().isEmpty()
                        && stats.getInconsistenciesList()
                                .equals(store.stats().getInconsistenciesList())
                        && stats.getServiceUrlsMap().equals(store.stats().getServiceUrlsMap())
                        && stats.getWritable() == store.stats().getWritable();
        return isUnchanged ? List.of() : List.of(MetadataCodec.store(updated));
    }

    /** Returns a stored record with the time and statistics of the store's latest heartbeat. */
    public StoreRecord withLatestHeartbeat(StoreRecord store) {
        Heartbeat heartbeat = latest.get(store.id());
        return heartbeat == null
                ? store
                : store.withHeartbeat(heartbeat.stats(), heartbeat.millis());
    }

    /** Discards the cached heartbeat of a store that has registered again or was removed. */
    public void forget(long storeId) {
        latest.remove(storeId);
    }

    public StoreStatus.Builder status(StoreRecord stored) {
        StoreRecord store = withLatestHeartbeat(stored);
        // The incarnation proves a store's identity, so it must stay secret.
        StoreStatus.Builder status =
                store.status().toBuilder()
                        .clearIncarnation()
                        .clearRegistrations()
                        .setState(stateOf(store.id()));
        return store.hasStats() ? status : status.clearStats();
    }
}
