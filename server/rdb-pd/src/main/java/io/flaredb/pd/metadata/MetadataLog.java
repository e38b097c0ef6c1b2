package io.flaredb.pd.metadata;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.storage.RawEntry;
import java.util.List;

/** The replicated log through which the leader of one term writes metadata. Thread-safe. */
public interface MetadataLog {
    /**
     * Commits records atomically, and blocks until a quorum has stored them and this member has
     * applied them. A record with an empty value deletes its key.
     *
     * @throws PlacementDriverException.NotLeader if the term has ended; nothing was written
     * @throws PlacementDriverException.Unavailable if the write failed. If the records may still be
     *     committed, the term has ended
     * @throws PlacementDriverException.InvalidRequest if a record is too large
     */
    void commit(List<RawEntry> records);

    /**
     * Checks that the term has not ended, without contacting another member.
     *
     * @throws PlacementDriverException.NotLeader if it has ended
     */
    void checkOpen();
}
