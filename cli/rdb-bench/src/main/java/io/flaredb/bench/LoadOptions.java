package io.flaredb.bench;

import java.time.Duration;

/**
 * The parameters of one load: a workload that runs in a closed loop or at a fixed rate.
 *
 * @param inFlight the number of concurrent operations, at least 1. At a fixed rate it is an upper
 *     limit; further operations are queued, and the queueing time counts as latency
 * @param perSecond the rate at which operations start, evenly spaced and independent of responses;
 *     0 selects a closed loop, where each response starts the next operation
 * @param duration the length of the measurement
 */
public record LoadOptions(
        Workload workload, int inFlight, int perSecond, WarmUp warmUp, Duration duration) {
    public LoadOptions {
        if (inFlight < 1) {
            throw new IllegalArgumentException(
                    "in-flight is " + inFlight + "; it must be at least 1");
        }
        if (perSecond < 0) {
            throw new IllegalArgumentException(
                    "rate is " + perSecond + "; it must not be negative");
        }
        if (duration.isNegative() || duration.isZero()) {
            throw new IllegalArgumentException("duration is " + duration + "; it must be positive");
        }
    }

    /** Returns whether operations start on a fixed schedule instead of in a closed loop. */
    public boolean isFixedRate() {
        return perSecond > 0;
    }
}
