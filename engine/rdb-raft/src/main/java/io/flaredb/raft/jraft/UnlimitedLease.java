package io.flaredb.raft.jraft;

import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.core.NodeImpl;
import io.flaredb.shaded.jraft.util.Utils;
import java.lang.invoke.VarHandle;

/**
 * Ends the unlimited lease that JRaft gives the only voter of a configuration.
 *
 * <p>A leader in a joint configuration checks the new voters and then the old ones. If the first
 * check makes it step down and it is the only old voter, the second check grants that lease. The
 * node would then wait forever for the lease to expire, and never campaign.
 */
public final class UnlimitedLease {
    private static final VarHandle LEASE_START =
            CommitIndexRestorer.field(NodeImpl.class, "lastLeaderTimestamp", long.class);

    private UnlimitedLease() {}

    /** Lets the lease of a node that has stepped down expire after one election timeout. */
    public static void end(Node node) {
        node.getLeaderId(); // waits for the lock that is held during both checks
        LEASE_START.compareAndSet((NodeImpl) node, Long.MAX_VALUE, Utils.monotonicMs());
    }
}
