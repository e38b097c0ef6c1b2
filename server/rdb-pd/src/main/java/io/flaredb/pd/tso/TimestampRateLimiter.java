package io.flaredb.pd.tso;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Keeps timestamp requests from moving the timestamps far ahead of real time. Timestamps never
 * decrease, so the effect would be permanent. Thread-safe.
 *
 * <p>Each user may allocate a quarter of the timestamps of each millisecond, with a burst of one
 * second's timestamps. One user therefore moves the timestamps at most a second ahead, and never
 * reaches the limit that all callers share.
 *
 * <p>The limiter uses a monotonic clock, because the timestamps are legitimately ahead of a wall
 * clock that was set back.
 */
public final class TimestampRateLimiter {
    /**
     * Smaller requests skip the shared limit. It takes a million per second to outrun the clock.
     */
    private static final int MIN_LIMITED_COUNT = 256;

    private static final long MAX_LEAD_NANOS = Duration.ofMinutes(1).toNanos();
    private static final long NANOS_PER_MILLI = 1_000_000;

    /** A user is charged this multiple of the time that its timestamps represent. */
    private static final int USER_COST = 4;

    private static final long MAX_USER_DEBT_NANOS = USER_COST * Duration.ofSeconds(1).toNanos();

    private final LongSupplier nanoClock;

    @GuardedBy("this")
    private long caughtUpNanos; // when real time reaches the admitted requests

    /** When each user's debt is paid. Holds only the users of the last few seconds. */
    @GuardedBy("this")
    private final Map<String, Long> paidNanos = new HashMap<>();

    @GuardedBy("this")
    private long lastSweepNanos;

    public TimestampRateLimiter(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.caughtUpNanos = nanoClock.getAsLong();
        this.lastSweepNanos = caughtUpNanos;
    }

    /**
     * Admits a request. An invalid count is left for the oracle to reject.
     *
     * @param user the authenticated user, or an empty string if the caller is not a user
     * @throws TimestampsUnavailableException if the user has exceeded its rate, or earlier requests
     *     are a minute ahead of real time
     */
    public void admit(String user, int count) {
        boolean isLarge = count >= MIN_LIMITED_COUNT;
        if (count >= 1 && count <= TimestampOracle.MAX_COUNT && (isLarge || !user.isEmpty())) {
            charge(user, Math.ceilDiv(count * NANOS_PER_MILLI, TimestampLayout.PER_MILLI), isLarge);
        }
    }

    private synchronized void charge(String user, long nanos, boolean isLarge) {
        long now = nanoClock.getAsLong();
        long debt = Math.max(0, paidNanos.getOrDefault(user, now) - now) + USER_COST * nanos;
        if (debt > MAX_USER_DEBT_NANOS) {
            throw new TimestampsUnavailableException(
                    "cannot allocate timestamps: this user's requests exceed %d timestamps per millisecond; retry later"
                            .formatted(TimestampLayout.PER_MILLI / USER_COST),
                    null);
        }
        if (isLarge) {
            long lead = Math.max(0, caughtUpNanos - now) + nanos;
            if (lead > MAX_LEAD_NANOS) {
                throw new TimestampsUnavailableException(
                        "cannot allocate timestamps: requests exceed 262144 timestamps per millisecond; retry later",
                        null);
            }
            caughtUpNanos = now + lead;
        }
        if (!user.isEmpty()) {
            paidNanos.put(user, now + debt);
        }
        if (now - lastSweepNanos > MAX_USER_DEBT_NANOS) {
            lastSweepNanos = now;
            paidNanos.values().removeIf(paid -> paid - now <= 0);
        }
    }
}
