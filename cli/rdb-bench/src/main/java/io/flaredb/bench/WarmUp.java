package io.flaredb.bench;

import java.time.Duration;

/**
 * Bounds the warm-up that precedes a measurement. Within the bounds, the warm-up ends when
 * throughput is steady.
 *
 * @param atLeast the minimum duration
 * @param atMost the maximum duration; must not be less than {@code atLeast}
 */
public record WarmUp(Duration atLeast, Duration atMost) {
    public WarmUp {
        if (atLeast.isNegative() || atMost.compareTo(atLeast) < 0) {
            throw new IllegalArgumentException(
                    "warm-up is %d to %d ms; the minimum must be between 0 and the maximum"
                            .formatted(atLeast.toMillis(), atMost.toMillis()));
        }
    }
}
