package io.flaredb.pd.tso;

import static io.flaredb.pd.PlacementDriverException.InvalidRequest.checkBetween;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.limit.ClusterLimits;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import java.time.Duration;

/** Chooses the number above which a restored cluster continues its timestamps and versions. */
public final class RestoreFloor {
    private static final long MARGIN = TimestampLayout.firstOf(Duration.ofHours(1).toMillis());

    private RestoreFloor() {}

    /**
     * Returns the floor. It assumes that the source has kept its lead over the clock since the
     * backup. The floor therefore rises with the clock also if the source was ahead, and two
     * restores of one backup differ.
     *
     * @throws PlacementDriverException.InvalidRequest if a number is out of range
     */
    public static long of(AdvanceTsoRequest request, long nowMillis) {
        long maxVersion = ClusterLimits.RESTORED_VERSION_LIMIT - 1;
        long maxMillis = ClusterLimits.RESTORED_CLOCK_LIMIT_MS - 1;
        long highest = checkBetween("source_highest", request.getSourceHighest(), 1, maxVersion);
        long above = checkBetween("above", request.getAbove(), 0, maxVersion);
        long thenMillis = checkBetween("source_clock_ms", request.getSourceClockMs(), 1, maxMillis);
        long then = TimestampLayout.firstOf(thenMillis);
        long projected = TimestampLayout.firstOf(nowMillis) + Math.max(0, highest - then);
        // The second term applies only if this clock is far behind the time of the backup.
        return Math.max(Math.max(projected, above) + MARGIN, highest + MARGIN / 2);
    }
}
