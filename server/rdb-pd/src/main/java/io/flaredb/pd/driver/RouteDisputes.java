package io.flaredb.pd.driver;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Detects a stored route that is wrong although it has the highest epoch or term.
 *
 * <p>A heartbeat that the stored route supersedes normally comes from a deposed leader, which soon
 * steps down. If one leader keeps sending such heartbeats and no heartbeat confirms the route, the
 * route is wrong. Without this rule, one false heartbeat would hide the real leader permanently. A
 * dispute never changes a key range.
 *
 * <p>Thread-safe. Holds at most one entry per existing region.
 */
final class RouteDisputes {
    private record Dispute(Peer leader, long term, long sinceNanos) {
        boolean isFrom(RegionHeartbeatRequest heartbeat) {
            return leader.equals(heartbeat.getLeader()) && term == heartbeat.getTerm();
        }
    }

    private final Map<Long, Dispute> byRegion = new ConcurrentHashMap<>();
    private final LongSupplier nanoClock;
    private final long timeoutNanos;

    RouteDisputes(LongSupplier nanoClock, Duration timeout) {
        this.nanoClock = nanoClock;
        this.timeoutNanos = timeout.toNanos();
    }

    /** Ends a dispute, because a heartbeat matches the stored route or the region is gone. */
    void end(long regionId) {
        byRegion.remove(regionId);
    }

    /** Records a heartbeat that the stored route supersedes. */
    void dispute(RegionHeartbeatRequest heartbeat) {
        byRegion.merge(
                heartbeat.getRegion().getId(),
                new Dispute(heartbeat.getLeader(), heartbeat.getTerm(), nanoClock.getAsLong()),
                (earlier, now) -> earlier.isFrom(heartbeat) ? earlier : now);
    }

    /** Returns whether the heartbeat's sender has disputed the route for the entire timeout. */
    boolean overridesRoute(RegionHeartbeatRequest heartbeat) {
        Dispute dispute = byRegion.get(heartbeat.getRegion().getId());
        return dispute != null
                && dispute.isFrom(heartbeat)
                && nanoClock.getAsLong() - dispute.sinceNanos() >= timeoutNanos;
    }
}
