package io.flaredb.server.change;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Updates a region's descriptor, which clients and the placement driver see. The Raft configuration
 * is authoritative, and the descriptor follows it through the log, even if the leader changes in
 * between.
 */
public final class DescriptorSync {
    /** A lagging descriptor is updated by the next heartbeat at the latest. */
    private static final Duration LAG_TIMEOUT = Duration.ofSeconds(5);

    private DescriptorSync() {}

    /**
     * Proposes a descriptor update if the descriptor differs from the Raft configuration. Call it
     * whenever the leader or the configuration changes. Does nothing on a follower.
     */
    public static void propose(RegionPeer region) {
        Region descriptor = region.descriptor();
        if (!region.isLeader()) {
            return;
        }
        List<Peer> members =
                region.group().members().voters().stream()
                        .map(RegionDescriptors::protoPeer)
                        .toList();
        boolean synced =
                hasSamePeers(members, descriptor.getPeersList())
                        && !region.metadata().isMembershipAssumed();
        // A descriptor without the leader would make the leader delete its replica.
        if (!members.contains(region.self()) || synced) {
            return;
        }
        RegionEpoch epoch = descriptor.getEpoch();
        Region next =
                descriptor.toBuilder()
                        .setEpoch(epoch.toBuilder().setConfVersion(epoch.getConfVersion() + 1))
                        .clearPeers()
                        .addAllPeers(members)
                        .build();
        RaftCommand update = new RaftCommand.UpdateRegion(Bytes.wrap(next.toByteArray()));
        if (members.containsAll(descriptor.getPeersList())) {
            region.propose(update);
            return;
        }
        // The update makes a removed peer delete its replica, whose vote the joint configuration
        // still needs. The members change while the leader applies the joint entry. Once that entry
        // is applied, the log has the final configuration, and the update follows it.
        region.group().catchUp().thenRun(() -> region.propose(update));
    }

    /** Returns the voters of the Raft configuration, or none unless the replica leads. */
    static List<Peer> votersOf(RegionPeer region) {
        return region.query(RaftGroup::voters, List.<RaftPeer>of()).stream()
                .map(RegionDescriptors::protoPeer)
                .toList();
    }

    static boolean hasSamePeers(List<Peer> first, List<Peer> second) {
        return first.size() == second.size() && first.containsAll(second);
    }

    /**
     * Returns the descriptor once it lists the current voters. A new leader may have applied a
     * configuration change but not its descriptor update. A peer that the old descriptor omits may
     * then already be a voter, and its replica must not be destroyed or replaced.
     *
     * @return completes on the loop; fails with ServerIsBusy if the descriptor is not updated in
     *     time
     */
    static CompletableFuture<Region> synced(ControlLoop loop, RegionPeer region) {
        List<Peer> voters = votersOf(region);
        if (voters.isEmpty()) {
            throw RegionErrors.notLeader(region, region.state().leader());
        }
        propose(region);
        return loop.until(
                        LAG_TIMEOUT,
                        () ->
                                hasSamePeers(voters, region.descriptor().getPeersList())
                                        && !region.metadata().isMembershipAssumed())
                .thenApply(synced -> {
                    if (!synced) {
                        throw RegionErrors.serverIsBusy(
                                RejectionReason.CHANGE_NOT_READY,
                                "region %s has not committed its current replicas to its metadata yet"
                                        .formatted(region.id()));
                    }
                    return region.descriptor();
                });
    }
}
