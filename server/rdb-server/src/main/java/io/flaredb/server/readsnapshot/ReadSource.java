package io.flaredb.server.readsnapshot;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.apply.SnapshotPins;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.KvView;
import io.flaredb.storage.engine.PinnedView;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.VersionFloorReader;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.LongSupplier;

/** Selects the data that a read sees: the live data, or the snapshot that its context names. */
public final class ReadSource {
    private static final Set<KvMethod<?, ?>> SNAPSHOT_READS =
            Set.of(
                    KvMethod.RAW_GET,
                    KvMethod.RAW_BATCH_GET,
                    KvMethod.RAW_SCAN,
                    KvMethod.RAW_COUNT,
                    KvMethod.CAS_GET,
                    KvMethod.CAS_BATCH_GET,
                    KvMethod.CAS_SCAN,
                    KvMethod.CAS_COUNT,
                    KvMethod.LEASE_GET,
                    KvMethod.EXPORT_EXTENSIONS);

    private final StorageEngine engine;

    public ReadSource(StorageEngine engine) {
        this.engine = engine;
    }

    /**
     * The data that a read sees.
     *
     * @param range the range of the region
     * @param timeMillis the time from which the remaining TTLs are computed
     */
    public record View(KvView data, KeyRange range, LongSupplier timeMillis) {
        /** Returns the part of a range that lies in the region. */
        public KeyRange clip(KeyRange keys) {
            return keys.intersect(range);
        }

        public RangeScan clip(RangeScan scan) {
            return new RangeScan(
                    clip(scan.range()),
                    scan.limit(),
                    scan.maxBytes(),
                    scan.reverse(),
                    scan.keysOnly());
        }
    }

    /** Throws {@link IllegalArgumentException} if a request names a snapshot but cannot use one. */
    public static <Q> void validate(KvMethod<Q, ?> method, Q request) {
        if (method.context(request).getSnapshotTimestamp() != 0
                && !SNAPSHOT_READS.contains(method)) {
            throw new IllegalArgumentException(
                    method
                            + " has a snapshot_timestamp; only gets, batch gets, scans and counts allow one");
        }
    }

    /** Returns a function that runs a query on a replica, or throws SnapshotNotFound. */
    public <R> Function<RegionPeer, R> bind(RegionContext target, Function<View, R> query) {
        long timestamp = target.getSnapshotTimestamp();
        return timestamp == 0
                ? region -> query.apply(liveView(region))
                : region -> readPin(region, timestamp, query);
    }

    /** Like the other overload, for a query that also reads the version floor of live data. */
    public <R> Function<RegionPeer, R> bind(
            RegionContext target,
            BiFunction<View, VersionFloorReader, R> live,
            Function<View, R> pinned) {
        return target.getSnapshotTimestamp() == 0
                ? region ->
                        live.apply(liveView(region), new VersionFloorReader(engine, region.id()))
                : bind(target, pinned);
    }

    private View liveView(RegionPeer region) {
        return new View(engine, region.range(), region.clock()::nowMillis);
    }

    private static <R> R readPin(RegionPeer region, long timestamp, Function<View, R> query) {
        KeyRange range = region.range();
        SnapshotPins.Pin pin = region.pins().find(timestamp);
        if (pin == null || !pin.serves(range)) {
            throw RegionErrors.snapshotNotFound(region, timestamp);
        }
        try {
            return query.apply(new View(pin.view(), range, () -> 0));
        } catch (PinnedView.ReleasedException ignored) {
            if (!pin.equals(region.pins().find(timestamp))) {
                return readPin(region, timestamp, query); // a split or merge may have replaced it
            }
            throw RegionErrors.snapshotNotFound(region, timestamp);
        }
    }
}
