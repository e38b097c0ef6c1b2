package io.flaredb.pd;

import java.time.Duration;

/**
 * The settings of a placement driver process. Only the leader's settings take effect, so all
 * members should have the same.
 *
 * @param maxStoreDownTime how long a store may miss heartbeats before it is down and its replicas
 *     are rebuilt on other stores; between 3 s and 1 day
 */
public record PdOptions(Duration maxStoreDownTime) {
    /** Longer than the interval between a store's heartbeats. */
    public static final Duration MIN_STORE_DOWN_TIME = Duration.ofSeconds(3);

    public PdOptions {
        if (maxStoreDownTime.compareTo(MIN_STORE_DOWN_TIME) < 0
                || maxStoreDownTime.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException(
                    "max-store-down-time is "
                            + maxStoreDownTime
                            + "; it must be between 3 s and 1 day");
        }
    }

    public static PdOptions defaults() {
        return new PdOptions(Duration.ofMinutes(5));
    }

    public PdOptions withMaxStoreDownTime(Duration value) {
        return new PdOptions(value);
    }
}
