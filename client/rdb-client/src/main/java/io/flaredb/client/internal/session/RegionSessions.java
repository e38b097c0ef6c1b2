package io.flaredb.client.internal.session;

import java.security.SecureRandom;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Keeps a {@link SessionPool} for each region that a client has recently written to. A region
 * stores the results of consecutive sequence numbers in one record, so separate sessions without
 * gaps need the least storage. Thread-safe.
 */
public final class RegionSessions {
    /** Created eagerly, because seeding is too slow to count against a write's timeout. */
    private final SecureRandom random = new SecureRandom();

    private final Map<Long, SessionPool> pools = new ConcurrentHashMap<>();
    private final LongSupplier clockMs;
    private volatile long sweptMs;

    public RegionSessions(LongSupplier clockMs) {
        this.clockMs = clockMs;
    }

    /**
     * Returns a ticket for a new write. It stays valid if a split or merge moves the write to
     * another region.
     */
    public RequestTicket next(long regionId) {
        SessionPool pool = pools.get(regionId);
        if (pool == null) {
            dropIdlePools();
            pool = pools.computeIfAbsent(regionId, id -> new SessionPool(random, clockMs));
        }
        return pool.next();
    }

    private void dropIdlePools() {
        long nowMs = clockMs.getAsLong();
        if (Math.abs(nowMs - sweptMs) > SessionPool.MAX_AGE_MS) {
            sweptMs = nowMs;
            pools.values().removeIf(SessionPool::isIdle);
        }
    }
}
