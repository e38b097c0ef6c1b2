package io.flaredb.pd.event;

import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Passes on the first events of a burst, and summarizes the rest at doubling intervals. A repair of
 * thousands of regions therefore does not displace the store failure that caused it. Not
 * thread-safe.
 */
final class EventCoalescer {
    private static final int MAX_INDIVIDUAL_EVENTS = 8;
    private static final long FIRST_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long MAX_INTERVAL_NANOS = TimeUnit.MINUTES.toNanos(5);

    /** A burst ends after this time without an event. */
    private static final long QUIET_NANOS = TimeUnit.SECONDS.toNanos(15);

    private final String plural;
    private final Consumer<String> sink;
    private int passed;
    private long withheld;
    private String latest = "";
    private long latestNanos;
    private long intervalStartNanos;
    private long intervalNanos = FIRST_INTERVAL_NANOS;

    EventCoalescer(String plural, Consumer<String> sink) {
        this.plural = plural;
        this.sink = sink;
    }

    void add(String message, long nowNanos) {
        latest = message;
        latestNanos = nowNanos;
        if (passed < MAX_INDIVIDUAL_EVENTS) {
            passed++;
            intervalStartNanos = nowNanos;
            sink.accept(message);
        } else {
            withheld++;
        }
    }

    /** Emits a summary if one is due. Call it periodically. */
    void tick(long nowNanos) {
        boolean hasEnded = nowNanos - latestNanos >= QUIET_NANOS;
        if (withheld > 0 && (hasEnded || nowNanos - intervalStartNanos >= intervalNanos)) {
            sink.accept(
                    withheld == 1
                            ? latest
                            : withheld + " more " + plural + "; most recently, " + latest);
            withheld = 0;
            intervalStartNanos = nowNanos;
            intervalNanos = Math.min(2 * intervalNanos, MAX_INTERVAL_NANOS);
        }
        if (hasEnded) {
            passed = 0;
            intervalNanos = FIRST_INTERVAL_NANOS;
        }
    }
}
