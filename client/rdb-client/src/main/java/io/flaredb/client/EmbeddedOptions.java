package io.flaredb.client;

import java.time.Duration;

/** The settings of an embedded store that a server takes from its flags. Immutable. */
public final class EmbeddedOptions {
    private final long watchHistoryBytes;
    private final Duration watchHistoryAge;

    private EmbeddedOptions(long watchHistoryBytes, Duration watchHistoryAge) {
        if (watchHistoryBytes < (64L << 10) || watchHistoryBytes > (1L << 40)) {
            throw new InvalidRequestException(
                    "watchHistoryBytes is "
                            + watchHistoryBytes
                            + "; it must be between 64 KiB and 1 TiB");
        }
        if (watchHistoryAge.compareTo(Duration.ofSeconds(1)) < 0
                || watchHistoryAge.compareTo(Duration.ofDays(365)) > 0) {
            throw new InvalidRequestException(
                    "watchHistoryAge is "
                            + watchHistoryAge
                            + "; it must be between 1 second and 365 days");
        }
        this.watchHistoryBytes = watchHistoryBytes;
        this.watchHistoryAge = watchHistoryAge;
    }

    /** Returns a watch history of 1 GiB and one hour. */
    public static EmbeddedOptions defaults() {
        return new EmbeddedOptions(1L << 30, Duration.ofHours(1));
    }

    /**
     * Sets the maximum size of the changes that the store keeps for watches, from 64 KiB to 1 TiB.
     * The store uses at most a tenth of its disk for them.
     *
     * @throws InvalidRequestException if the value is out of range
     */
    public EmbeddedOptions withWatchHistoryBytes(long value) {
        return new EmbeddedOptions(value, watchHistoryAge);
    }

    /**
     * Sets how long the store keeps those changes, from 1 second to 365 days.
     *
     * @throws InvalidRequestException if the value is out of range
     */
    public EmbeddedOptions withWatchHistoryAge(Duration value) {
        return new EmbeddedOptions(watchHistoryBytes, value);
    }

    /** Returns the setting of {@link #withWatchHistoryBytes}. */
    public long watchHistoryBytes() {
        return watchHistoryBytes;
    }

    /** Returns the setting of {@link #withWatchHistoryAge}. */
    public Duration watchHistoryAge() {
        return watchHistoryAge;
    }
}
