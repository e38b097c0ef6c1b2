package io.flaredb.raft.jraft;

import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.core.BallotBox;
import io.flaredb.shaded.jraft.core.NodeImpl;
import java.lang.reflect.Method;

/**
 * Gives a restarted node the commit index that it knew before. JRaft learns it only from a leader,
 * and offers no public method to set it.
 */
public final class CommitIndexRestorer {
    private CommitIndexRestorer() {}

    /**
     * Makes a node apply its log up to an index. Has no effect if the node knows a higher commit
     * index or already leads.
     *
     * @param index a committed entry that was in the node's log at its start
     */
    public static void restore(Node node, long index) {
        try {
            Method getter = NodeImpl.class.getDeclaredMethod("getBallotBox");
            getter.setAccessible(true);
            var unused = ((BallotBox) getter.invoke(node)).setLastCommittedIndex(index);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("this version of JRaft has no NodeImpl.getBallotBox", e);
        }
    }
}
