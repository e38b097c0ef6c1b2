package io.flaredb.rpc;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** Keeps what happens again and again from filling logs: once a minute is enough. Thread-safe. */
public final class LogRateLimiter {
    private static final long MINUTE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final AtomicLong lastNanos = new AtomicLong(System.nanoTime() - MINUTE_NANOS);

    /** Whether to tell it this time; counts as told then. */
    public boolean isDue() {
        long last = lastNanos.get();
        long now = System.nanoTime();
        return now - last >= MINUTE_NANOS && lastNanos.compareAndSet(last, now);
    }
}
