package io.flaredb.bench;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.HdrHistogram.Histogram;

/**
 * A latency distribution, accurate to three significant digits.
 *
 * @param p50 the median
 * @param p90 the 90th percentile
 * @param p99 the 99th percentile
 * @param p999 the 99.9th percentile
 * @param max the maximum
 * @param curve the full distribution, in ascending order
 */
public record Latencies(
        Duration p50, Duration p90, Duration p99, Duration p999, Duration max, List<Point> curve) {

    /**
     * One point of the distribution.
     *
     * @param percentile 0 to 100
     * @param latency the latency at that percentile
     */
    public record Point(double percentile, Duration latency) {}

    private static final int POINTS_PER_HALVING = 2;

    public Latencies {
        curve = List.copyOf(curve);
    }

    /** Summarizes a histogram of latencies in nanoseconds. */
    public static Latencies of(Histogram nanos) {
        List<Point> curve = new ArrayList<>();
        for (var each : nanos.percentiles(POINTS_PER_HALVING)) {
            curve.add(new Point(each.getPercentile(), Duration.ofNanos(each.getValueIteratedTo())));
        }
        return new Latencies(
                at(nanos, 50),
                at(nanos, 90),
                at(nanos, 99),
                at(nanos, 99.9),
                at(nanos, 100),
                curve);
    }

    private static Duration at(Histogram nanos, double percentile) {
        return Duration.ofNanos(nanos.getValueAtPercentile(percentile));
    }
}
