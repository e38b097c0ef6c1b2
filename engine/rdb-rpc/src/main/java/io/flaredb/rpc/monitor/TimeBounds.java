package io.flaredb.rpc.monitor;

import java.util.List;

/** An interval that contains the current time, in milliseconds since the Unix epoch. */
public record TimeBounds(long earliestMillis, long latestMillis) {
    public static TimeBounds exactly(long millis) {
        return new TimeBounds(millis, millis);
    }

    /**
     * Returns an interval that is right if at least half of the clocks are, so one wrong clock of
     * two only widens it.
     *
     * @param clocks the time by each server's clock; not empty
     * @param missing the number of further servers. Each counts as a right clock that is unknown,
     *     because those that respond may share a machine
     */
    public static TimeBounds ofMost(List<TimeBounds> clocks, int missing) {
        long[] earliest = clocks.stream().mapToLong(TimeBounds::earliestMillis).sorted().toArray();
        long[] latest = clocks.stream().mapToLong(TimeBounds::latestMillis).sorted().toArray();
        int outliers = Math.max(0, (clocks.size() - 1 - missing) / 2);
        return new TimeBounds(earliest[outliers], latest[clocks.size() - 1 - outliers]);
    }
}
