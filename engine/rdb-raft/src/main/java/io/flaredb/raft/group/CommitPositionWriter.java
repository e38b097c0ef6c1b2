package io.flaredb.raft.group;

import io.flaredb.raft.Entry;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.raftlog.CommitPosition;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves the position up to which a restarted replica replays its log without a leader. Confined to
 * the group's apply thread.
 */
public final class CommitPositionWriter {
    private static final Logger LOG = LoggerFactory.getLogger(CommitPositionWriter.class);

    private final StoredReplica replica;

    private CommitPosition saved = CommitPosition.NONE;

    public CommitPositionWriter(StoredReplica replica) {
        this.replica = replica;
    }

    /**
     * Saves the position of an applied entry. A crash can precede the first durable entry of its
     * term, so the position also has the commit index of the earlier terms.
     */
    public void save(Entry applied) {
        long storedIndex =
                applied.term() == saved.term() ? saved.storedIndex() : replica.commitIndex();
        saved = new CommitPosition(applied.index(), applied.term(), storedIndex);
        try {
            replica.log().save(saved);
        } catch (NotWritableException e) {
            LOG.debug("region {} keeps an earlier commit position", replica.region(), e);
        }
    }
}
