package io.flaredb.server.heartbeat;

import io.flaredb.server.region.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Leaves regions to other stores while the disk of this one hangs. It would lead on: its signs of
 * life need no disk, and its followers are enough for a majority, until so much waits here that all
 * writes are refused.
 *
 * <p>Only regions whose writes go on meanwhile, which shows that the others can do without this
 * disk; else nobody might lead. Heartbeat thread only.
 */
final class DiskStallDetector {
    private static final Logger log = LoggerFactory.getLogger(DiskStallDetector.class);

    /** A disk that is merely busy is done by then. */
    private static final long HANGS_AFTER_NANOS = TimeUnit.SECONDS.toNanos(3);

    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ConfChangeCoordinator changes;

    /** Nobody took over: while they are asked, writes are refused. */
    private static final long ASK_AGAIN_NANOS = TimeUnit.SECONDS.toNanos(30);

    private long lookedNanos = System.nanoTime();

    // Since it hangs.
    private final Map<RegionId, Long> applied = new HashMap<>(); // when it was first seen
    private final Map<RegionId, Long> askedNanos = new HashMap<>(); // of System.nanoTime

    DiskStallDetector(StorageEngine engine, PeerRegistry regions, ConfChangeCoordinator changes) {
        this.engine = engine;
        this.regions = regions;
        this.changes = changes;
    }

    /** Never blocks. */
    void check() {
        long busyNanos = engine.replicas().busyWithLogsNanos();
        long now = System.nanoTime();
        if (busyNanos < HANGS_AFTER_NANOS || busyNanos < now - lookedNanos) { // it has worked since
            applied.clear();
            askedNanos.clear();
        }
        lookedNanos = now;
        if (busyNanos < HANGS_AFTER_NANOS) {
            return;
        }
        for (RegionPeer region : regions.all()) {
            long index = engine.appliedIndex(region.id());
            Long before = applied.putIfAbsent(region.id(), index);
            if (region.isLeader() && before != null && before != index && mayAsk(region.id())) {
                log.warn("the disk hangs: region {} is left to another store", region.id());
                Thread.ofVirtual().name("hand-over").start(() -> leave(region));
            }
        }
    }

    private boolean mayAsk(RegionId region) {
        long now = System.nanoTime();
        Long last = askedNanos.get(region);
        if (last != null && now - last < ASK_AGAIN_NANOS) {
            return false;
        }
        askedNanos.put(region, now);
        return true;
    }

    private void leave(RegionPeer region) {
        try {
            changes.transferLeaderToAnyPeer(region);
        } catch (RuntimeException e) {
            if (region.isLeader()) { // else it is only told late, since that waits for the disk
                log.info("region {} stays: {}", region.id(), e.getMessage());
            }
        }
    }
}
