package io.flaredb.pd.activity;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.LatencyPercentiles;
import io.flaredb.proto.pd.RangeTraffic;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.proto.pd.TrafficRates;
import io.flaredb.proto.pd.TrafficSample;
import io.flaredb.rpc.time.TimeSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Keeps the current request rates of the stores and regions, and 10 minutes of samples of them.
 *
 * <p>Heartbeats drive the sampling, so a leader without reports takes no samples. A sample uses
 * each store's reports since the previous sample. If there are none, it repeats the store's rates
 * until the next report is overdue. Thread-safe; rate lookups take no lock.
 */
public final class ActivityTracker {
    /** Slightly less than the heartbeat interval, so that jitter does not skip a sample. */
    private static final long INTERVAL_NANOS = HeartbeatLimits.MAX_GAP.minusMillis(100).toNanos();

    /** How long the first sample waits for the reports of the remaining stores. */
    private static final long WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(3);

    private static final long RETENTION_NANOS = TimeUnit.MINUTES.toNanos(10);
    private static final int MAX_PAGE_BYTES = 1024 * 1024;

    /** Keeps a page with short keys below the limit on the fields of a message. */
    private static final int MAX_PAGE_SAMPLES = 200;

    /** Bounds the memory for a store that reports far more often than it should. */
    private static final int MAX_WINDOW_SECONDS = 10;

    private record Retained(long nanos, TrafficSample sample) {}

    private final TimeSource clock;

    // By store ID. Written only while holding this object's monitor.
    private final Map<Long, TrafficWindow> sampled = new ConcurrentHashMap<>();
    private final Map<Long, Long> overdueAtNanos = new ConcurrentHashMap<>();

    // Guarded by this.
    private final Map<Long, TrafficWindow> pending = new HashMap<>();
    private final Deque<Retained> history = new ArrayDeque<>();
    private long nextSampleNanos;
    private long lastSampleMillis;

    public ActivityTracker(TimeSource clock) {
        this.clock = clock;
    }

    /** Records a validated report from a registered store, and takes a sample if one is due. */
    public synchronized void record(long storeId, StoreTraffic report, ClusterState state) {
        long now = clock.nanoTime();
        if (overdueAtNanos.isEmpty()) {
            nextSampleNanos = now + WARM_UP_NANOS;
        }
        overdueAtNanos.put(storeId, now + TrafficWindow.lifetimeNanos(report));
        TrafficWindow window = pending.computeIfAbsent(storeId, _ -> new TrafficWindow());
        if (window.seconds() < MAX_WINDOW_SECONDS) {
            window.add(report);
        }
        boolean completesFirstSample = history.isEmpty() && pending.size() == state.stores().size();
        if (now - nextSampleNanos < 0 && !completesFirstSample) {
            return;
        }
        nextSampleNanos = now + INTERVAL_NANOS;
        sampled.putAll(pending);
        pending.clear();
        overdueAtNanos.values().removeIf(overdueAt -> now - overdueAt > 0);
        sampled.keySet().retainAll(overdueAtNanos.keySet());
        lastSampleMillis = Math.max(lastSampleMillis + 1, clock.currentTimeMillis());
        history.add(new Retained(now, sample(lastSampleMillis, state)));
        expireSamples();
    }

    /** Returns a store's rates, or empty if it has no current report. */
    public Optional<TrafficRates> ratesOfStore(long storeId) {
        return windowOf(storeId).map(TrafficWindow::rates);
    }

    /** Returns the sum of the rates of a region's replicas, or empty if it is idle. */
    public Optional<TrafficRates> ratesOf(Region region) {
        TrafficRates sum = null; // no streams, because this runs for every region heartbeat
        for (Peer peer : region.getPeersList()) {
            Optional<TrafficRates> rates =
                    windowOf(peer.getStoreId()).flatMap(window -> window.ratesOf(region.getId()));
            if (rates.isPresent()) {
                sum = sum == null ? rates.get() : TrafficWindow.sum(sum, rates.get());
            }
        }
        return Optional.ofNullable(sum);
    }

    /** Returns the oldest samples after a time, up to 200 and 1 MiB. */
    public synchronized List<TrafficSample> samplesAfter(long millis) {
        expireSamples();
        List<TrafficSample> page = new ArrayList<>();
        int bytes = 0;
        for (Retained retained : history) {
            if (retained.sample.getTimeMs() > millis) {
                bytes += retained.sample.getSerializedSize();
                if (bytes > MAX_PAGE_BYTES || page.size() == MAX_PAGE_SAMPLES) {
                    break;
                }
                page.add(retained.sample);
            }
        }
        return page;
    }

    private void expireSamples() {
        long now = clock.nanoTime();
        history.removeIf(retained -> now - retained.nanos >= RETENTION_NANOS);
    }

    private Optional<TrafficWindow> windowOf(long storeId) {
        Long overdueAt = overdueAtNanos.get(storeId);
        return overdueAt == null || clock.nanoTime() - overdueAt > 0
                ? Optional.empty()
                : Optional.ofNullable(sampled.get(storeId));
    }

    private TrafficSample sample(long millis, ClusterState state) {
        TrafficSample.Builder sample = TrafficSample.newBuilder().setTimeMs(millis);
        NavigableMap<Long, Double> reads = new TreeMap<>();
        NavigableMap<Long, Double> writes = new TreeMap<>();
        for (TrafficWindow window : sampled.values()) {
            sample.setRates(TrafficWindow.sum(sample.getRates(), window.rates()));
            window.addLatenciesTo(reads, writes);
        }
        if (!reads.isEmpty()) {
            sample.setReadLatency(percentiles(reads));
        }
        if (!writes.isEmpty()) {
            sample.setWriteLatency(percentiles(writes));
        }
        List<RangeTraffic> ranges = new ArrayList<>();
        for (RegionRoute route : state.regions()) {
            ratesOf(route.getRegion())
                    .ifPresent(rates -> ranges.add(range(route.getRegion(), rates)));
        }
        return sample.addAllRanges(RangeMerger.merge(ranges)).build();
    }

    private static RangeTraffic range(Region region, TrafficRates rates) {
        return RangeTraffic.newBuilder()
                .setStartKey(region.getStartKey())
                .setEndKey(region.getEndKey())
                .setRates(rates)
                .build();
    }

    private static LatencyPercentiles percentiles(NavigableMap<Long, Double> histogram) {
        return LatencyPercentiles.newBuilder()
                .setP50Nanos(quantile(histogram, 0.5))
                .setP99Nanos(quantile(histogram, 0.99))
                .build();
    }

    private static long quantile(NavigableMap<Long, Double> histogram, double fraction) {
        double remaining =
                fraction * histogram.values().stream().mapToDouble(Double::doubleValue).sum();
        for (var bucket : histogram.entrySet()) {
            remaining -= bucket.getValue();
            if (remaining <= 0) {
                return bucket.getKey();
            }
        }
        return histogram.lastKey();
    }
}
