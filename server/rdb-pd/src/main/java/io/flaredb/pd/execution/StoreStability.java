package io.flaredb.pd.execution;

import io.flaredb.proto.limit.HeartbeatLimits;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Tracks the stores that the balancers must not choose as targets for a while, because they have
 * just connected or have shown a problem. Thread-safe.
 */
public final class StoreStability {
    /** Long enough for a store to report its regions, or to be disconnected if it has stopped. */
    static final Duration SETTLING_TIME = HeartbeatLimits.STORE_TIMEOUT;

    private static final Duration PENALTY = Duration.ofMinutes(1);

    /** A store is flapping if it connects this often within the window. */
    private static final int FLAPPING_CONNECTS = 4;

    private static final Duration FLAPPING_WINDOW = Duration.ofMinutes(5);

    private final LongSupplier nanoClock;
    private final Map<Long, Long> stableAtNanos = new HashMap<>(); // guarded by this
    private final Map<Long, Deque<Long>> connectNanos = new HashMap<>(); // guarded by this

    StoreStability(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** Records that a store has registered, or has sent a heartbeat while it was not up. */
    public synchronized void connected(long storeId) {
        long now = nanoClock.getAsLong();
        Deque<Long> connects = connectNanos.computeIfAbsent(storeId, _ -> new ArrayDeque<>());
        connects.addLast(now);
        boolean isFlapping =
                connects.size() == FLAPPING_CONNECTS
                        && now - connects.removeFirst() < FLAPPING_WINDOW.toNanos();
        avoid(storeId, isFlapping ? PENALTY : SETTLING_TIME);
    }

    /** Records that a store has started, and is not ready yet. */
    public void catchingUp(long storeId) {
        avoid(storeId, SETTLING_TIME);
    }

    /** Records that a store is stalled, or has failed to receive a replica or a leadership. */
    public void failed(long storeId) {
        avoid(storeId, PENALTY);
    }

    /** Records that a store no longer leads a region. A stopping store gives up its regions. */
    void lostLeadership(long storeId) {
        avoid(storeId, SETTLING_TIME);
    }

    /** Discards the history of a store that has been removed. */
    public synchronized void forget(long storeId) {
        stableAtNanos.remove(storeId);
        connectNanos.remove(storeId);
    }

    synchronized boolean isStable(long storeId) {
        Long stableAt = stableAtNanos.get(storeId);
        return stableAt == null || nanoClock.getAsLong() - stableAt >= 0;
    }

    private synchronized void avoid(long storeId, Duration time) {
        stableAtNanos.merge(
                storeId,
                nanoClock.getAsLong() + time.toNanos(),
                (earlier, later) -> later - earlier > 0 ? later : earlier);
    }
}
