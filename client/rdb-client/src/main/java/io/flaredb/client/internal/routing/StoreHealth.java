package io.flaredb.client.internal.routing;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Tracks suspect stores: those that recently failed to respond, or lacked a replica of a specific
 * region. Thread-safe.
 *
 * <p>A suspect store is tried last even if it is reported as the leader, because followers and the
 * placement driver detect a failed leader with a delay. A suspicion ends with the store's next
 * response or after a fraction of the timeout. The same operation can therefore retry a store that
 * stalled only briefly.
 */
public final class StoreHealth {
    private static final long ALL_REGIONS = 0; // not a valid region ID

    /** A store that is suspect for one region or for all regions. */
    private record Suspect(long storeId, long regionId) {}

    /** Short, because a stopped store refuses connections immediately and is cheap to retry. */
    private static final long FAILED_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final int FAILED_DIVISOR = 8; // at most this fraction of the timeout

    /** Longer, because each attempt at an unresponsive store costs a per-attempt timeout. */
    private static final long UNRESPONSIVE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final int UNRESPONSIVE_DIVISOR = 4; // at most this fraction of the timeout

    private final LongSupplier clock;
    private final Map<Suspect, Long> untilNanos = new ConcurrentHashMap<>();

    /** Creates a tracker that reads nanoseconds from a monotonic clock. */
    public StoreHealth(LongSupplier clock) {
        this.clock = clock;
    }

    /**
     * Marks a store as suspect after a failed call.
     *
     * @param timeoutNanos the operation's total timeout
     */
    public void markFailed(long storeId, long timeoutNanos) {
        add(storeId, ALL_REGIONS, Math.min(FAILED_NANOS, timeoutNanos / FAILED_DIVISOR));
    }

    /**
     * Marks a store as suspect after an attempt timed out.
     *
     * @param timeoutNanos the operation's total timeout
     */
    public void markUnresponsive(long storeId, long timeoutNanos) {
        add(
                storeId,
                ALL_REGIONS,
                Math.min(UNRESPONSIVE_NANOS, timeoutNanos / UNRESPONSIVE_DIVISOR));
    }

    /**
     * Marks a store as suspect for one region, of which it has no replica.
     *
     * @param timeoutNanos the operation's total timeout
     */
    public void markRegionMissing(long storeId, long regionId, long timeoutNanos) {
        add(storeId, regionId, Math.min(FAILED_NANOS, timeoutNanos / FAILED_DIVISOR));
    }

    private void add(long storeId, long regionId, long nanos) {
        long now = clock.getAsLong();
        untilNanos.values().removeIf(until -> until - now <= 0); // keeps the map bounded
        untilNanos.merge(new Suspect(storeId, regionId), now + nanos, (a, b) -> a - b > 0 ? a : b);
    }

    /** Clears the suspicion after the store has responded to a request for the region. */
    public void clear(long storeId, long regionId) {
        if (!untilNanos.isEmpty()) {
            untilNanos.remove(new Suspect(storeId, ALL_REGIONS));
            untilNanos.remove(new Suspect(storeId, regionId));
        }
    }

    /** Returns whether the store should be tried last for the region. */
    boolean isSuspect(long storeId, long regionId) {
        return !untilNanos.isEmpty()
                && (isSuspect(new Suspect(storeId, ALL_REGIONS))
                        || isSuspect(new Suspect(storeId, regionId)));
    }

    private boolean isSuspect(Suspect suspect) {
        Long until = untilNanos.get(suspect);
        return until != null && until - clock.getAsLong() > 0;
    }
}
