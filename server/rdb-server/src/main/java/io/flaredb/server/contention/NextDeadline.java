package io.flaredb.server.contention;

import java.util.OptionalLong;

/** Finds the first of the times after a pass at which a {@link RegionWaitQueue} can change. */
final class NextDeadline {
    private final long nowNanos;
    private long delayNanos = Long.MAX_VALUE;

    NextDeadline(long nowNanos) {
        this.nowNanos = nowNanos;
    }

    /** Ignores a time that has come, because the pass has already acted on it. */
    void consider(long timeNanos) {
        if (timeNanos - nowNanos > 0) {
            delayNanos = Math.min(delayNanos, timeNanos - nowNanos);
        }
    }

    OptionalLong delayNanos() {
        return delayNanos == Long.MAX_VALUE ? OptionalLong.empty() : OptionalLong.of(delayNanos);
    }
}
