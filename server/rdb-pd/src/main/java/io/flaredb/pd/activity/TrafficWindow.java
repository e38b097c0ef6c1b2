package io.flaredb.pd.activity;

import com.google.common.collect.Maps;
import io.flaredb.proto.pd.RegionTraffic;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.proto.pd.TrafficRates;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The sum of consecutive traffic reports from one store. Not thread-safe; it is no longer modified
 * once it has been sampled.
 */
final class TrafficWindow {
    private static final long MIN_LIFETIME_MILLIS = 3_000;
    private static final long MAX_LIFETIME_MILLIS = 10_000;

    private record Counts(double reads, double writes) {
        Counts plus(Counts other) {
            return new Counts(reads + other.reads, writes + other.writes);
        }
    }

    private final Map<Long, Counts> regions = new HashMap<>();
    private final Map<Long, Double> readLatencies = new HashMap<>();
    private final Map<Long, Double> writeLatencies = new HashMap<>();
    private final Map<String, Double> rejected = new HashMap<>();
    private Counts total = new Counts(0, 0);
    private double failed;

    private double conflicts;
    private double seconds;

    /** Returns the time after a report at which the store's next one is overdue. */
    static long lifetimeNanos(StoreTraffic report) {
        return TimeUnit.MILLISECONDS.toNanos(
                Math.clamp(
                        report.getDurationMs() / 2 * 3, MIN_LIFETIME_MILLIS, MAX_LIFETIME_MILLIS));
    }

    void add(StoreTraffic report) {
        seconds += report.getDurationMs() / 1e3;
        failed += (double) report.getFailed();
        merge(report.getRejectedMap(), 1, rejected);
        conflicts += (double) report.getConflicts();
        total = total.plus(new Counts((double) report.getReads(), (double) report.getWrites()));
        for (RegionTraffic region : report.getRegionsList()) {
            regions.merge(
                    region.getRegionId(),
                    new Counts((double) region.getReads(), (double) region.getWrites()),
                    Counts::plus);
        }
        merge(report.getReadLatenciesMap(), 1, readLatencies);
        merge(report.getWriteLatenciesMap(), 1, writeLatencies);
    }

    double seconds() {
        return seconds;
    }

    TrafficRates rates() {
        return perSecond(total).toBuilder()
                .setFailedPerSecond(failed / seconds)
                .putAllRejectedPerSecond(Maps.transformValues(rejected, count -> count / seconds))
                .setConflictsPerSecond(conflicts / seconds)
                .build();
    }

    Optional<TrafficRates> ratesOf(long regionId) {
        return Optional.ofNullable(regions.get(regionId)).map(this::perSecond);
    }

    /** Adds the histograms as requests per second, because the stores' windows differ in length. */
    void addLatenciesTo(Map<Long, Double> reads, Map<Long, Double> writes) {
        merge(readLatencies, 1 / seconds, reads);
        merge(writeLatencies, 1 / seconds, writes);
    }

    static TrafficRates sum(TrafficRates a, TrafficRates b) {
        Map<String, Double> rejected = new HashMap<>(a.getRejectedPerSecondMap());
        merge(b.getRejectedPerSecondMap(), 1, rejected);
        return TrafficRates.newBuilder()
                .setReadsPerSecond(a.getReadsPerSecond() + b.getReadsPerSecond())
                .setWritesPerSecond(a.getWritesPerSecond() + b.getWritesPerSecond())
                .setFailedPerSecond(a.getFailedPerSecond() + b.getFailedPerSecond())
                .putAllRejectedPerSecond(rejected)
                .setConflictsPerSecond(a.getConflictsPerSecond() + b.getConflictsPerSecond())
                .build();
    }

    private TrafficRates perSecond(Counts counts) {
        return TrafficRates.newBuilder()
                .setReadsPerSecond(counts.reads / seconds)
                .setWritesPerSecond(counts.writes / seconds)
                .build();
    }

    private static <K> void merge(
            Map<K, ? extends Number> source, double factor, Map<K, Double> target) {
        source.forEach(
                (key, count) -> target.merge(key, count.doubleValue() * factor, Double::sum));
    }
}
