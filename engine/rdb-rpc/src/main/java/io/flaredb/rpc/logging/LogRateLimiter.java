package io.flaredb.rpc.logging;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** Limits a recurring log message to once per minute. Thread-safe. */
public final class LogRateLimiter {
    private static final long MINUTE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final AtomicLong lastNanos = new AtomicLong(System.nanoTime() - MINUTE_NANOS);

    /**
     * Returns whether the caller should log now. After returning true, it returns false for one
     * minute.
     */
    public boolean isDue() {
        long last = lastNanos.get();
        long now = System.nanoTime();
        return now - last >= MINUTE_NANOS && lastNanos.compareAndSet(last, now);
    }
}
