package io.flaredb.pd.tso;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import java.time.Duration;

/** Chooses the number above which a restored cluster continues its timestamps and versions. */
public final class RestoreFloor {
    private static final long MARGIN = TimestampLayout.firstOf(Duration.ofHours(1).toMillis());

    /** A timestamp in the year 2527. It keeps a mistyped number from exhausting the timestamps. */
    private static final long LIMIT = 1L << 62;

    private RestoreFloor() {}

    /**
     * Returns the floor. It assumes that the source has kept its lead over the clock since the
     * backup. The floor therefore rises with the clock also if the source was ahead, and two
     * restores of one backup differ.
     *
     * @throws PlacementDriverException.InvalidRequest if a number is out of range
     */
    public static long of(AdvanceTsoRequest request, long nowMillis) {
        if (request.getSourceHighest() == 0 || request.getSourceClockMs() == 0) {
            throw new PlacementDriverException.InvalidRequest(
                    "source_highest or source_clock_ms is 0; set both from the backup's manifest");
        }
        long highest = checked("source_highest", request.getSourceHighest(), LIMIT);
        long above = checked("above", request.getAbove(), LIMIT);
        long then =
                TimestampLayout.firstOf(
                        checked(
                                "source_clock_ms",
                                request.getSourceClockMs(),
                                LIMIT / TimestampLayout.PER_MILLI));
        long projected = TimestampLayout.firstOf(nowMillis) + Math.max(0, highest - then);
        // The second term applies only if this clock is far behind the time of the backup.
        return Math.max(Math.max(projected, above) + MARGIN, highest + MARGIN / 2);
    }

    private static long checked(String field, long value, long limit) {
        if (value < 0 || value >= limit) {
            throw new PlacementDriverException.InvalidRequest(
                    "%s is %s; it must be below %d"
                            .formatted(field, Long.toUnsignedString(value), limit));
        }
        return value;
    }
}
