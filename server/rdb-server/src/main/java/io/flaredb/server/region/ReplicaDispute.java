package io.flaredb.server.region;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.proto.meta.Peer;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.runtime.RejectionReason;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Stops a replica from serving writes and linearizable reads while its data may differ from that of
 * a peer, and no majority has confirmed it. The repair could otherwise undo an acknowledged write.
 * A dispute ends when a later consistency check confirms the replica, or when the other stores have
 * left the region. Thread-safe.
 */
public final class ReplicaDispute {
    private final RegionPeer replica;

    /** The stores that a check has found to differ, or that are suspected to. */
    @GuardedBy("this")
    private final Set<Long> opposingStoreIds = new HashSet<>();

    /** The log index of the newest check that has found a difference or confirmed the replica. */
    @GuardedBy("this")
    private long checkIndex;

    /** The region time at which the dispute began. */
    @GuardedBy("this")
    private long startMillis;

    private volatile List<Long> differingStoreIds = List.of();
    private volatile boolean isOutvoted;
    private volatile boolean isOpen;

    ReplicaDispute(RegionPeer replica) {
        this.replica = replica;
    }

    /** Returns whether the replica rejects writes and linearizable reads. Reads one field. */
    public boolean isOpen() {
        return isOpen;
    }

    /** Throws ServerIsBusy if the dispute is open. */
    public void check() {
        if (isOpen) {
            throw rejection();
        }
    }

    /** Throws ServerIsBusy if a majority has other data. */
    public void checkStaleRead() {
        if (isOpen && isOutvoted) {
            throw rejection();
        }
    }

    /** Withholds the result of an applied write. A retry reads it from the confirmed data. */
    public void checkAcknowledgement() {
        if (isOpen) {
            throw new RaftOutcomeUnknownException(
                    "the replicas of region %s were found to differ while the write was in flight"
                            .formatted(replica.id()));
        }
    }

    RegionException rejection() {
        String detail =
                isOutvoted
                        ? "its replica of region %s differs from the majority, and is being rebuilt"
                        : "the replicas of region %s differ, and no majority agrees; start any stopped store, or"
                                + " compare with 'flaredb region check-consistency %1$s' and remove the wrong replicas";
        return RegionErrors.serverIsBusy(
                RejectionReason.REPLICAS_DIFFER, detail.formatted(replica.id()));
    }

    /** Returns whether a later check has superseded the check at a log index. */
    public synchronized boolean isSuperseded(long index) {
        return index < checkIndex;
    }

    /**
     * Opens the dispute before a check has a verdict on this replica. It still sends snapshots,
     * which that check may need to commit.
     */
    public synchronized void suspect(Collection<Long> storeIds) {
        opposingStoreIds.addAll(storeIds);
        update();
    }

    /** Like {@link #suspect(Collection)}, and no check before a log index can end the dispute. */
    public synchronized void suspect(long index, long storeId) {
        if (!isSuperseded(index)) {
            checkIndex = index;
            suspect(List.of(storeId));
        }
    }

    /** Continues the dispute of a replica whose data this one takes over. */
    void inherit(ReplicaDispute previous) {
        suspect(previous.opposingStoreIds());
    }

    /**
     * Records the verdict of a check.
     *
     * @param storeIds the stores that contradict the replica; empty if the check has confirmed it
     * @param areMajority whether those stores agree with each other, and form a majority
     */
    public synchronized void decide(long index, List<Long> storeIds, boolean areMajority) {
        checkIndex = Math.max(checkIndex, index);
        differingStoreIds = storeIds;
        isOutvoted = areMajority;
        if (storeIds.isEmpty()) {
            opposingStoreIds.clear();
        }
        suspect(storeIds);
    }

    /** Returns the stores of the peers that differ or are suspected to. */
    public synchronized List<Long> opposingStoreIds() {
        Set<Long> opposing = Set.copyOf(opposingStoreIds);
        return replica.descriptor().getPeersList().stream()
                .filter(peer -> !peer.equals(replica.self()))
                .map(Peer::getStoreId)
                .filter(opposing::contains)
                .toList();
    }

    /**
     * Returns the stores of the peers that contradict this replica. It is empty while this leader
     * removes such a peer, because the removal may need a snapshot of this replica to commit.
     */
    public List<Long> differingStoreIds() {
        List<RaftPeer> differing =
                replica.descriptor().getPeersList().stream()
                        .filter(peer -> differingStoreIds.contains(peer.getStoreId()))
                        .map(RegionDescriptors::raftPeer)
                        .toList();
        boolean isRemoving =
                !differing.isEmpty()
                        && replica.isElected()
                        && !replica.query(RaftGroup::voters, differing).containsAll(differing);
        return isRemoving ? List.of() : differing.stream().map(RaftPeer::storeId).toList();
    }

    /** Opens or ends the dispute. Call it after the region's peers have changed. */
    synchronized void update() {
        boolean isOpposed = !opposingStoreIds.isEmpty() && !opposingStoreIds().isEmpty();
        if (isOpposed && !isOpen) {
            startMillis = replica.clock().nowMillis();
        } else if (!isOpposed && isOpen && replica.isLeader()) {
            // No lease could be renewed. A later leader records an outage when its term begins.
            replica.clock().beginTerm(replica.state().term());
            replica.clock().recordOutageSince(startMillis);
        }
        isOpen = isOpposed;
    }
}
