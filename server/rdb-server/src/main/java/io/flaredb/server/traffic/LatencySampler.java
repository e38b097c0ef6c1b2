package io.flaredb.server.traffic;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.LongSupplier;
import org.HdrHistogram.Recorder;

/**
 * Builds a latency histogram from a random subset of the requests. Timing all of them would add two
 * clock reads and a contended histogram update to each embedded get. Thread-safe.
 */
final class LatencySampler {
    private static final int TARGET_SAMPLES_PER_REPORT = 2_000;
    private static final int MAX_WEIGHT = 64;
    private static final long MAX_NANOS = TimeUnit.HOURS.toNanos(1);

    private final Recorder recorder = new Recorder(MAX_NANOS, 1); // about 620 buckets
    private final LongSupplier nanoClock;

    /** One in this many requests is timed. */
    private volatile int currentWeight = 1;

    LatencySampler(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /**
     * Returns the action that increments the counter and, if the request is sampled, records its
     * latency.
     */
    Runnable start(LongAdder counter) {
        int weight = currentWeight;
        if (ThreadLocalRandom.current().nextInt(weight) != 0) {
            return counter::increment;
        }
        long startNanos = nanoClock.getAsLong();
        return () -> {
            recorder.recordValueWithCount(
                    Math.clamp(nanoClock.getAsLong() - startNanos, 0, MAX_NANOS), weight);
            counter.increment();
        };
    }

    /**
     * Returns the estimated number of requests by latency in nanoseconds, and starts a new period.
     *
     * @param requests the number of requests in the past period, which sets the next sampling rate
     */
    Map<Long, Long> drain(long requests) {
        currentWeight = Math.clamp(requests / TARGET_SAMPLES_PER_REPORT, 1, MAX_WEIGHT);
        Map<Long, Long> buckets = new HashMap<>();
        for (var bucket : recorder.getIntervalHistogram().recordedValues()) {
            buckets.put(bucket.getValueIteratedTo(), bucket.getCountAtValueIteratedTo());
        }
        return buckets;
    }
}
