package io.flaredb.server.region;

import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;

/** Decides whether a region's replicas have the disk space for a write. Thread-safe. */
public final class ReplicaSpace {
    private final StorageEngine engine;
    private final RegionPeer region;

    public ReplicaSpace(StorageEngine engine, RegionPeer region) {
        this.engine = engine;
        this.region = region;
    }

    /**
     * Checks that this leader and a majority have the disk space for a write that adds data.
     *
     * @throws io.flaredb.storage.NotWritableException if this store's disk is nearly full
     * @throws RegionException ServerIsBusy, if another replica is about to take over for that
     *     reason; StoreNotWritable, if too many followers have full disks
     */
    public void checkSpaceForData() {
        if (engine.diskSpace().isLow() && !successorsWithDiskSpace().isEmpty()) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.NOT_WRITABLE,
                    "disk full; leadership is moving to another store");
        }
        engine.spaceGuard().checkWritable();
        // An entry that cannot commit would block the deletes that follow it in the log.
        if (lacksQuorumWithDiskSpace()) {
            throw RegionErrors.storeNotWritable(
                    "disk full on too many other replicas of region " + region.id());
        }
    }

    /**
     * Returns whether an entry that adds no data fits on the disk. Like a delete, it may use the
     * reserved space.
     */
    public boolean hasSpaceFor(RaftCommand command) {
        DiskSpaceMonitor space = engine.diskSpace();
        return !space.isLow() || space.tryUseReserve(RaftCommandCodec.sizeOf(command));
    }

    /** Returns whether this replica leads and too few followers have disk space for more data. */
    public boolean lacksQuorumWithDiskSpace() {
        return region.query(RaftGroup::lacksQuorumWithDiskSpace, false);
    }

    /**
     * Returns the live followers that have disk space, if they form a quorum without this leader.
     * Otherwise returns an empty list.
     */
    public List<RaftPeer> successorsWithDiskSpace() {
        return region.descriptor().getPeersCount() == 1
                ? List.of()
                : region.query(ReplicaSpace::successors, List.of());
    }

    private static List<RaftPeer> successors(RaftGroup<?> group) {
        List<RaftPeer> followers = group.followersWithDiskSpace();
        return followers.size() > group.voters().size() / 2 ? followers : List.of();
    }
}
