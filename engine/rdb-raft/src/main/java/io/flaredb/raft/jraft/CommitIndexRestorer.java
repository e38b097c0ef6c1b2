package io.flaredb.raft.jraft;

import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.core.BallotBox;
import io.flaredb.shaded.jraft.core.NodeImpl;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;

/**
 * Gives a restarted node the commit index that it knew before. JRaft learns it only from a leader,
 * and offers no public method to set it.
 *
 * <p>If the latest configuration has one new voter, JRaft instead takes the whole log for
 * committed, without applying it. That holds only on that voter, and only outside a joint
 * configuration. Another replica's log can be truncated, and as a leader it could then not append.
 */
public final class CommitIndexRestorer {
    private static final VarHandle BALLOT_BOX = field(NodeImpl.class, "ballotBox", BallotBox.class);
    private static final VarHandle COMMIT_INDEX =
            field(BallotBox.class, "lastCommittedIndex", long.class);

    private CommitIndexRestorer() {}

    /**
     * Makes a node apply its log up to an index. Has no effect on an only voter, which already
     * leads. The node must not have received a request yet.
     *
     * @param index a committed entry that was in the node's log at its start, or 0
     */
    public static void restore(Node node, long index) {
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

    static VarHandle field(Class<?> owner, String name, Class<?> type) {
        try {
            return MethodHandles.privateLookupIn(owner, MethodHandles.lookup())
                    .findVarHandle(owner, name, type);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError(
                    "this version of JRaft has no field " + owner.getSimpleName() + "." + name, e);
        }
    }
}
