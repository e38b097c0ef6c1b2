package io.flaredb.server.region;

import io.flaredb.raft.RaftFailure;
import java.util.concurrent.CompletionException;

/** Transfers leadership without the coordinator, which first waits for an election timeout. */
public final class DirectTransfers {
    private DirectTransfers() {}

    /** Runs an action while the leader rejects proposals, as it does before a transfer. */
    public static void withProposalsPaused(RegionPeer leader, Runnable action) {
        leader.proposer().pause();
        try {
            action.run();
        } finally {
            leader.proposer().resume();
        }
    }

    /** Waits for one attempt, and returns whether the target is the leader. */
    public static boolean tryTransfer(RegionPeer leader, RegionPeer target) {
        try {
            leader.group().transferLeadership(RegionDescriptors.raftPeer(target.self())).join();
        } catch (CompletionException e) {
            if (!(e.getCause() instanceof RaftFailure)) {
                throw e;
            }
        }
        return target.isLeader();
    }
}
