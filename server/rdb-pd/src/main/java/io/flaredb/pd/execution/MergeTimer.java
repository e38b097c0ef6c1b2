package io.flaredb.pd.execution;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Delays the merge of a region after a split, after a failed attempt and at the start of a term.
 * Thread-safe.
 */
final class MergeTimer {
    private static final long FIRST_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final long MAX_BACKOFF_NANOS = TimeUnit.HOURS.toNanos(1);

    private record Failure(long nanos, long backoffNanos) {}

    private final LongSupplier nanoClock;
    private final long termStartNanos;

    // By region ID.
    private final Map<Long, Long> splitNanos = new ConcurrentHashMap<>();
    private final Map<Long, Failure> failures = new ConcurrentHashMap<>();

    MergeTimer(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.termStartNanos = nanoClock.getAsLong();
    }

    void onSplit(long regionId) {
        splitNanos.put(regionId, nanoClock.getAsLong());
    }

    void onFailure(long regionId) {
        failures.merge(
                regionId,
                new Failure(nanoClock.getAsLong(), FIRST_BACKOFF_NANOS),
                (last, next) ->
                        new Failure(
                                next.nanos(),
                                Math.min(2 * last.backoffNanos(), MAX_BACKOFF_NANOS)));
    }

    void forget(long regionId) {
        splitNanos.remove(regionId);
        failures.remove(regionId);
    }

    /**
     * A new leader does not know the times of earlier splits, and assumes the start of its term.
     */
    boolean mayMerge(long regionId, Duration delay) {
        long now = nanoClock.getAsLong();
        Failure failure = failures.get(regionId);
        return now - splitNanos.getOrDefault(regionId, termStartNanos) >= delay.toNanos()
                && (failure == null || now - failure.nanos() >= failure.backoffNanos());
    }
}
