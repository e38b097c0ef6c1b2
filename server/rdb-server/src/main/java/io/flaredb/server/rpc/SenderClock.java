package io.flaredb.server.rpc;

import java.util.concurrent.TimeUnit;

/**
 * Estimates how long the messages of a stream have spent in buffers, from the times at which the
 * client sent them. Not thread-safe.
 */
final class SenderClock {
    /**
     * A stream that has not waited for this long has no backlog, so clocks cannot drift apart for
     * good.
     */
    private static final long BACKLOG_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Exceeds the drift of any working clock. */
    private static final int DRIFT_DIVISOR = 1_000;

    private long offsetNanos;
    private long lastMessageNanos;
    private long lastWaitNanos;
    private boolean hasWaited;

    /** Returns the local time at which a message would have arrived without a backlog. */
    long arrivalNanos(long sentMillis, long nowNanos) {
        if (sentMillis == 0) {
            return nowNanos;
        }
        long sentNanos = TimeUnit.MILLISECONDS.toNanos(1) * sentMillis; // may wrap around
        offsetNanos += (nowNanos - lastMessageNanos) / DRIFT_DIVISOR;
        lastMessageNanos = nowNanos;
        if (!hasWaited
                || nowNanos - lastWaitNanos > BACKLOG_NANOS
                || nowNanos - sentNanos - offsetNanos < 0) {
            offsetNanos = nowNanos - sentNanos;
        }
        return sentNanos + offsetNanos;
    }

    /** Records that the stream has not been read until now. */
    void onWaited(long nowNanos) {
        hasWaited = true;
        lastWaitNanos = nowNanos;
    }
}
