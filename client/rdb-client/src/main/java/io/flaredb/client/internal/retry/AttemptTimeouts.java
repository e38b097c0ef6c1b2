package io.flaredb.client.internal.retry;

import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Computes how long the client waits for one attempt before it starts another. */
public final class AttemptTimeouts {
    /** The shortest per-attempt timeout. */
    public static final long MIN_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** The initial timeout for one lookup of a route. */
    public static final Duration LOOKUP = Duration.ofSeconds(1);

    private static final long MAX_INITIAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int ATTEMPTS_PER_TIMEOUT = 8;
    private static final int MAX_DOUBLINGS = 8;

    /** Allows two intercontinental round trips, one of them to connect. */
    private static final long WAN_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private static final int WAN_ATTEMPTS_PER_TIMEOUT = 4;

    /**
     * The assumed minimum bandwidth. On a slow link, hedging a large request early would only
     * double the traffic.
     */
    private static final long SLOW_BYTES_PER_SECOND = 1 << 20;

    private static final int MAX_HEDGE_DELAY_DIVISOR = 2;

    private AttemptTimeouts() {}

    /**
     * Returns the per-attempt timeout: an eighth of the operation's timeout, at most one second.
     * For timeouts below two seconds it is a quarter, at most 250 ms. It doubles after each attempt
     * that timed out, in case the server is slow rather than unavailable.
     *
     * @param timedOutAttempts the number of consecutive attempts that timed out
     */
    public static long nanos(Deadline deadline, int timedOutAttempts) {
        return nanos(deadline, timedOutAttempts, 0);
    }

    private static long roundTripNanos(Deadline deadline, int timedOutAttempts) {
        long timeoutNanos = deadline.timeoutNanos();
        long initial =
                Math.max(
                        Math.min(MAX_INITIAL_NANOS, timeoutNanos / ATTEMPTS_PER_TIMEOUT),
                        Math.min(WAN_NANOS, timeoutNanos / WAN_ATTEMPTS_PER_TIMEOUT));
        return Math.max(MIN_NANOS, initial << Math.min(timedOutAttempts, MAX_DOUBLINGS));
    }

    /**
     * Adds the time to send some data, which extends the result to at most half of the operation's
     * timeout.
     */
    public static long nanos(Deadline deadline, int timedOutAttempts, long bytes) {
        long nanos = roundTripNanos(deadline, timedOutAttempts);
        long sendingNanos = TimeUnit.SECONDS.toNanos(bytes) / SLOW_BYTES_PER_SECOND;
        return Math.max(
                Math.max(nanos, deadline.minAttemptNanos()),
                Math.min(nanos + sendingNanos, deadline.timeoutNanos() / MAX_HEDGE_DELAY_DIVISOR));
    }
}
