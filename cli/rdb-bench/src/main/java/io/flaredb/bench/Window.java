package io.flaredb.bench;

import java.time.Duration;

/**
 * The throughput and tail latency in one short interval of a measurement.
 *
 * @param end the end of the window, relative to the start of the measurement
 * @param length the length of the window
 * @param operations the number of successful operations
 * @param p99 the 99th percentile latency
 */
public record Window(Duration end, Duration length, long operations, Duration p99) {
    /** Returns the throughput in successful operations per second. */
    public double perSecond() {
        return operations * 1e9 / length.toNanos();
    }
}
