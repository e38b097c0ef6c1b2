package io.flaredb.rpc.time;

import java.util.function.LongSupplier;

/**
 * The clocks on which a server bases its decisions, such as timestamps, session expiry and failure
 * detection. Both suppliers must be thread-safe and must not block.
 *
 * <p>Timeouts and durations use {@link TaskScheduler#nanoTime} instead. JRaft reads the system
 * clock itself.
 *
 * @param wallClock milliseconds since the Unix epoch; may jump in either direction
 * @param monotonicClock nanoseconds since an arbitrary origin; never decreases
 */
public record TimeSource(LongSupplier wallClock, LongSupplier monotonicClock) {
    /** The clocks of the operating system. */
    public static final TimeSource SYSTEM =
            new TimeSource(System::currentTimeMillis, System::nanoTime);

    /** Returns the wall-clock time, like {@link System#currentTimeMillis}. */
    public long currentTimeMillis() {
        return wallClock.getAsLong();
    }

    /** Returns the monotonic time, like {@link System#nanoTime}. */
    public long nanoTime() {
        return monotonicClock.getAsLong();
    }
}
