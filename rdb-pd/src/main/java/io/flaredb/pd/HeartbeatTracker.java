package io.flaredb.pd;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Which stores were heard of lately. By a clock that only goes forward, hence not durable: after a
 * restart a store is neither up nor known to be silent until it is heard of, or had the time to be.
 * Nor is it after a while in which nobody was heard of or asked about: then it is this process that
 * stood still, or was cut off.
 *
 * <p>Thread-safe.
 */
final class HeartbeatTracker {
    private final LongSupplier nanoClock;
    private final long limitNanos;
    private final Map<Long, Long> heardNanos = new ConcurrentHashMap<>();

    @GuardedBy("this")
    private long lastNanos; // when anybody was heard of, or asked about

    @GuardedBy("this")
    private long sinceNanos; // when that began to happen again and again

    HeartbeatTracker(LongSupplier nanoClock, Duration limit) {
        this.nanoClock = nanoClock;
        this.limitNanos = limit.toNanos();
        this.lastNanos = nanoClock.getAsLong();
        this.sinceNanos = lastNanos;
    }

    void heardOf(long storeId) {
        heardNanos.put(storeId, nanoClock.getAsLong());
        listening();
    }

    /** Since when there was somebody here to hear them. */
    private synchronized long listening() {
        long now = nanoClock.getAsLong();
        if (now - lastNanos > limitNanos / 2) {
            sinceNanos = now;
        }
        lastNanos = now;
        return sinceNanos;
    }

    /** Heard of within the limit. */
    boolean isUp(long storeId) {
        Long heard = heardNanos.get(storeId);
        return heard != null && !isOver(heard);
    }

    /** Not heard of for longer than the limit, while there was someone to hear it. */
    boolean isSilent(long storeId) {
        long listening = listening();
        Long heard = heardNanos.get(storeId);
        return isOver(listening) && (heard == null || isOver(heard));
    }

    private boolean isOver(long sinceNanos) {
        return nanoClock.getAsLong() - sinceNanos > limitNanos;
    }
}
