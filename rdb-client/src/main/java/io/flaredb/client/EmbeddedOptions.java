package io.flaredb.client;

import java.time.Duration;

/**
 * The settings of an embedded store that a server takes from its flags. Immutable.
 *
 * @param watchHistoryBytes the maximum size of the changes that the store keeps for watches, from
 *     64 KiB to 1 TiB. The store uses at most a tenth of its disk for them.
 * @param watchHistoryAge how long the store keeps those changes, from 1 second to 365 days
 */
public record EmbeddedOptions(long watchHistoryBytes, Duration watchHistoryAge) {
    /**
     * Validates the settings.
     *
     * @throws IllegalArgumentException if a value is out of range
     */
    public EmbeddedOptions {
        if (watchHistoryBytes < (64L << 10) || watchHistoryBytes > (1L << 40)) {
            throw new IllegalArgumentException(
                    "watchHistoryBytes is "
                            + watchHistoryBytes
                            + "; it must be between 64 KiB and 1 TiB");
        }
        if (watchHistoryAge.compareTo(Duration.ofSeconds(1)) < 0
                || watchHistoryAge.compareTo(Duration.ofDays(365)) > 0) {
            throw new IllegalArgumentException(
                    "watchHistoryAge is "
                            + watchHistoryAge
                            + "; it must be between 1 second and 365 days");
        }
    }

    /** Returns a watch history of 1 GiB and one hour. */
    public static EmbeddedOptions defaults() {
        return new EmbeddedOptions(1L << 30, Duration.ofHours(1));
    }

    /** Returns a copy with another size of the watch history. */
    public EmbeddedOptions withWatchHistoryBytes(long value) {
        return new EmbeddedOptions(value, watchHistoryAge);
    }

    /** Returns a copy with another age of the watch history. */
    public EmbeddedOptions withWatchHistoryAge(Duration value) {
        return new EmbeddedOptions(watchHistoryBytes, value);
    }
}
