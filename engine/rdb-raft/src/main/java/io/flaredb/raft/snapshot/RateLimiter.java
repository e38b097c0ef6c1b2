package io.flaredb.raft.snapshot;

/** Limits the combined byte rate of all snapshot transfers. Thread-safe. */
final class RateLimiter {
    private final double nanosPerByte;
    private long nextFreeNanos; // guarded by this

    RateLimiter(long bytesPerSecond, long nowNanos) {
        this.nanosPerByte = 1e9 / bytesPerSecond;
        this.nextFreeNanos = nowNanos;
    }

    /** Reserves {@code bytes} and returns the number of nanoseconds to wait before sending them. */
    synchronized long reserve(long bytes, long nowNanos) {
        if (nextFreeNanos - nowNanos < 0) {
            nextFreeNanos = nowNanos; // unused capacity expires, which prevents bursts
        }
        long waitNanos = nextFreeNanos - nowNanos;
        nextFreeNanos += (long) (bytes * nanosPerByte);
        return waitNanos;
    }
}
