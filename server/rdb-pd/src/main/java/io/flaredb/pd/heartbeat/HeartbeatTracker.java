package io.flaredb.pd.heartbeat;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Tracks which stores have sent a heartbeat recently, using a monotonic clock. The state is not
 * persisted.
 *
 * <p>A store can be neither up nor down. This is the case after a restart of the placement driver,
 * until the store sends a heartbeat or the timeout elapses. It is also the case after a period
 * without any heartbeat or query, which suggests that the placement driver itself was paused or
 * partitioned.
 *
 * <p>Thread-safe.
 */
public final class HeartbeatTracker {
    private final LongSupplier nanoClock;
    private final long timeoutNanos;
    private final Map<Long, Long> lastHeartbeatNanos = new ConcurrentHashMap<>();

    @GuardedBy("this")
    private long lastActiveNanos; // the last heartbeat or query

    @GuardedBy("this")
    private long activeSinceNanos; // the start of the current period of uninterrupted activity

    public HeartbeatTracker(LongSupplier nanoClock, Duration timeout) {
        this.nanoClock = nanoClock;
        this.timeoutNanos = timeout.toNanos();
        this.lastActiveNanos = nanoClock.getAsLong();
        this.activeSinceNanos = lastActiveNanos;
    }

    public void recordHeartbeat(long storeId) {
        lastHeartbeatNanos.put(storeId, nanoClock.getAsLong());
        markActive();
    }

    public void forget(long storeId) {
        lastHeartbeatNanos.remove(storeId);
    }

    /**
     * Records activity and returns the time since which this process has been continuously active.
     */
    private synchronized long markActive() {
        long now = nanoClock.getAsLong();
        if (now - lastActiveNanos > timeoutNanos / 2) {
            activeSinceNanos = now;
        }
        lastActiveNanos = now;
        return activeSinceNanos;
    }

    /** Returns whether the store has sent a heartbeat within the timeout. */
    public boolean isUp(long storeId) {
        Long lastHeartbeat = lastHeartbeatNanos.get(storeId);
        return lastHeartbeat != null && !hasTimedOut(lastHeartbeat);
    }

    /**
     * Returns whether the store has missed heartbeats for the entire timeout while this process was
     * active.
     */
    public boolean isDown(long storeId) {
        long activeSince = markActive();
        Long lastHeartbeat = lastHeartbeatNanos.get(storeId);
        return hasTimedOut(activeSince) && (lastHeartbeat == null || hasTimedOut(lastHeartbeat));
    }

    /**
     * Returns the time since the store's last heartbeat, or since this process last became active
     * if that is shorter. This call does not count as activity, so a timer may make it.
     */
    public synchronized long unresponsiveNanos(long storeId) {
        long now = nanoClock.getAsLong();
        return Math.min(
                now - activeSinceNanos,
                now - lastHeartbeatNanos.getOrDefault(storeId, activeSinceNanos));
    }

    /** Returns whether the store has sent a heartbeat within a time other than the timeout. */
    public boolean isUp(long storeId, long withinNanos) {
        Long lastHeartbeat = lastHeartbeatNanos.get(storeId);
        return lastHeartbeat != null && nanoClock.getAsLong() - lastHeartbeat <= withinNanos;
    }

    private boolean hasTimedOut(long startNanos) {
        return nanoClock.getAsLong() - startNanos > timeoutNanos;
    }
}
