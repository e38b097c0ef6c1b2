package io.flaredb.server.heartbeat;

import io.flaredb.raft.RaftPeer;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers leadership to stores with free space while this store's disk is full, and restores the
 * reserve file afterwards. Heartbeat thread only.
 */
final class FullDiskHandler {
    private static final Logger log = LoggerFactory.getLogger(FullDiskHandler.class);

    private final DiskSpaceMonitor space;
    private final PeerRegistry regions;
    private final ConfChangeCoordinator confChanges;
    private final TaskScheduler scheduler;
    private Future<?> reserveFileWrite = CompletableFuture.completedFuture(null);
    private boolean wasFull;

    FullDiskHandler(
            TaskScheduler scheduler,
            DiskSpaceMonitor space,
            PeerRegistry regions,
            ConfChangeCoordinator confChanges) {
        this.scheduler = scheduler;
        this.space = space;
        this.regions = regions;
        this.confChanges = confChanges;
    }

    /** Checks the free space and starts any background work. */
    void check() {
        String problem = space.problem();
        if (problem != null) {
            if (!wasFull) {
                log.warn("this store accepts only deletes: {}", problem);
            }
            regions.all().stream().filter(RegionPeer::isLeader).forEach(this::startTransfer);
        } else if (wasFull) {
            log.info("this store has disk space again and accepts all writes");
        }
        wasFull = problem != null;
        if (space.shouldFillReserveFile() && reserveFileWrite.isDone()) {
            reserveFileWrite =
                    CompletableFuture.runAsync(
                            space::fillReserveFile, scheduler.platformThreads("reserve-file"));
        }
    }

    private void startTransfer(RegionPeer region) {
        List<RaftPeer> successors = region.space().successorsWithDiskSpace();
        if (successors.isEmpty()) {
            return;
        }
        // A random choice avoids retrying a lagging follower every time.
        long storeId = successors.get(scheduler.random().nextInt(successors.size())).storeId();
        confChanges.transferLeader(region, storeId); // the next check retries
    }
}
