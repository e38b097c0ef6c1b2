package io.flaredb.raft.group;

import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.raftlog.CommitPosition;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves the position up to which a restarted replica replays its log without a leader. Confined to
 * the group's apply thread.
 */
final class CommitPositionWriter {
    private static final Logger LOG = LoggerFactory.getLogger(CommitPositionWriter.class);

    private final StoredReplica replica;

    /** The durable log has a committed entry of this term. */
    private long storedTerm;

    CommitPositionWriter(StoredReplica replica) {
        this.replica = replica;
    }

    /**
     * Keeps the previous position until the log has an entry of the new one's term. A replica can
     * apply entries before it has stored them, and a crash would then leave no usable position.
     */
    void save(CommitPosition position) {
        try {
            if (position.term() == storedTerm || replica.commitIndexAt(position) != 0) {
                replica.log().save(position);
                storedTerm = position.term();
            }
        } catch (NotWritableException e) {
            LOG.debug("region {} keeps an earlier commit position", replica.region(), e);
        }
    }
}
