package io.flaredb.kv.command;

/**
 * Bounds the wall-clock time at which a leader stamped a log entry, in milliseconds since the Unix
 * epoch. The state machine compares it with that of the previous stamp to find the time in which
 * the region's clock stood still.
 *
 * @param maxDowntimeMillis the most that the clock can have stood still. Any further difference is
 *     a change of the wall clocks
 */
public record WallTime(long earliestMillis, long latestMillis, long maxDowntimeMillis) {
    /** The leader does not know the time, and a later stamp may still find a downtime. */
    public static final WallTime UNKNOWN = new WallTime(0, 0, 0);

    /** A shorter downtime is not worth moving the deadlines. */
    public static final long MIN_DOWNTIME_MILLIS = 100;

    public WallTime {
        if (earliestMillis < 0 || earliestMillis > latestMillis) {
            throw new IllegalArgumentException(
                    "the earliest time is %d ms, and the latest %d ms"
                            .formatted(earliestMillis, latestMillis));
        }
    }

    public boolean isKnown() {
        return !equals(UNKNOWN);
    }

    /**
     * Returns for how long the region's clock has certainly stood still, or 0.
     *
     * @param wallOffsetMillis the value of {@link
     *     io.flaredb.storage.meta.RegionVariable#WALL_OFFSET}
     */
    public long downtimeMillis(long regionTimeMillis, long wallOffsetMillis) {
        long millis =
                Math.min(maxDowntimeMillis, earliestMillis - regionTimeMillis - wallOffsetMillis);
        return wallOffsetMillis == 0 || millis < MIN_DOWNTIME_MILLIS
                ? 0
                : Math.min(millis, RaftCommand.Stamped.MAX_TIME_MILLIS);
    }
}
