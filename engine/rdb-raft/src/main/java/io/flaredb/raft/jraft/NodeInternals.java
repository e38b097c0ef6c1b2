package io.flaredb.raft.jraft;

import io.flaredb.shaded.jraft.FSMCaller;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.ReadOnlyService;
import io.flaredb.shaded.jraft.ReplicatorGroup;
import io.flaredb.shaded.jraft.core.BallotBox;
import io.flaredb.shaded.jraft.core.NodeImpl;
import io.flaredb.shaded.jraft.core.Replicator;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.rpc.impl.AbstractClientService;
import io.flaredb.shaded.jraft.util.ThreadId;
import io.flaredb.shaded.jraft.util.Utils;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.List;
import java.util.concurrent.ThreadPoolExecutor;

/**
 * Accesses the state of an initialized JRaft node for which JRaft has no public method, or none
 * without a lock. {@code JRaftCompatibilityTest} fails if a JRaft release declares or uses one of
 * these fields differently.
 */
public final class NodeInternals {
    private static final VarHandle BALLOT_BOX = field(NodeImpl.class, "ballotBox", BallotBox.class);
    private static final VarHandle COMMIT_INDEX =
            field(BallotBox.class, "lastCommittedIndex", long.class);
    private static final VarHandle FSM_CALLER = field(NodeImpl.class, "fsmCaller", FSMCaller.class);
    private static final VarHandle LEASE_START =
            field(NodeImpl.class, "lastLeaderTimestamp", long.class);
    private static final VarHandle READ_SERVICE =
            field(NodeImpl.class, "readOnlyService", ReadOnlyService.class);
    private static final VarHandle REPLICATORS =
            field(NodeImpl.class, "replicatorGroup", ReplicatorGroup.class);
    private static final VarHandle RESPONSE_POOL =
            field(AbstractClientService.class, "rpcExecutor", ThreadPoolExecutor.class);

    /** The start of the lease that JRaft gives the only voter of a configuration. */
    private static final long UNLIMITED_LEASE = Long.MAX_VALUE;

    private NodeInternals() {}

    /**
     * Removes the threads that JRaft gives each node: that of its read service, which FlareDB does
     * not use, and the pool for responses to votes.
     */
    public static void removeThreads(Node node) {
        NodeImpl impl = (NodeImpl) node;
        ((ReadOnlyService) READ_SERVICE.get(impl)).shutdown();
        AbstractClientService client = (AbstractClientService) impl.getRpcService();
        ((ThreadPoolExecutor) RESPONSE_POOL.getAndSet(client, JRaftExecutors.newResponsePool()))
                .shutdown();
    }

    /** Returns the commit index. Never blocks. */
    public static long commitIndex(Node node) {
        return (long) COMMIT_INDEX.getVolatile((BallotBox) BALLOT_BOX.get((NodeImpl) node));
    }

    /**
     * Returns the followers that have not acknowledged every committed entry.
     *
     * @throws IllegalStateException if the node is not the leader
     */
    public static List<PeerId> laggingVoters(Node node) {
        long committed = commitIndex(node);
        ReplicatorGroup replicators = (ReplicatorGroup) REPLICATORS.get((NodeImpl) node);
        return node.listPeers().stream()
                .filter(peer -> !peer.equals(node.getNodeId().getPeerId()))
                .filter(peer -> {
                    ThreadId replicator = replicators.getReplicator(peer);
                    return replicator == null || Replicator.getNextIndex(replicator) <= committed;
                })
                .toList();
    }

    /** Returns the component that applies the log. Reading its applied index never blocks. */
    public static FSMCaller applier(Node node) {
        return (FSMCaller) FSM_CALLER.get((NodeImpl) node);
    }

    /**
     * Gives a restarted node the commit index that it knew before, which JRaft would learn only
     * from a leader. Has no effect on an only voter, which already leads. The node must not have
     * received a request yet.
     *
     * <p>If the latest configuration has one new voter, JRaft takes the whole log for committed,
     * without applying it. That holds only on that voter, and only outside a joint configuration.
     * Another replica's log can be truncated, and as a leader it could then not append.
     *
     * @param index a committed entry that was in the node's log at its start, or 0
     */
    public static void restoreCommitIndex(Node node, long index) {
        BallotBox ballots = (BallotBox) BALLOT_BOX.get((NodeImpl) node);
        long assumed = ballots.getLastCommittedIndex();
        long applied;
        try {
            applied = node.getLastAppliedLogIndex();
        } catch (IllegalStateException failed) {
            return; // the state machine reports the cause
        }
        // The exchange fails if the node has meanwhile won an election and committed an entry.
        if (!node.isLeader() && COMMIT_INDEX.compareAndSet(ballots, assumed, applied)) {
            ballots.setLastCommittedIndex(index);
        }
    }

    /**
     * Returns whether a majority has responded to a leader within 90% of the election timeout. The
     * caller must check afterwards that the node still leads in the same term. Never blocks.
     *
     * <p>An unlimited lease does not count, because it outlasts a configuration change until
     * JRaft's next periodic check.
     */
    public static boolean holdsLease(Node node) {
        long start = (long) LEASE_START.getVolatile((NodeImpl) node);
        return start != UNLIMITED_LEASE
                && Utils.monotonicMs() - start < node.getOptions().getLeaderLeaseTimeoutMs();
    }

    /**
     * Lets the lease of a node that has stepped down expire after one election timeout.
     *
     * <p>A leader in a joint configuration checks the new voters and then the old ones. If the
     * first check makes it step down and it is the only old voter, the second check grants an
     * unlimited lease. The node would then wait forever for the lease to expire, and never
     * campaign.
     */
    public static void endUnlimitedLease(Node node) {
        node.getLeaderId(); // waits for the lock that is held during both checks
        LEASE_START.compareAndSet((NodeImpl) node, UNLIMITED_LEASE, Utils.monotonicMs());
    }

    private static VarHandle field(Class<?> owner, String name, Class<?> type) {
        try {
            return MethodHandles.privateLookupIn(owner, MethodHandles.lookup())
                    .findVarHandle(owner, name, type);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError(
                    "this version of JRaft has no field " + owner.getSimpleName() + "." + name, e);
        }
    }
}
