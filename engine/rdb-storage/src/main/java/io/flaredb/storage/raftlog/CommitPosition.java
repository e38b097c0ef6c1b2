package io.flaredb.storage.raftlog;

/**
 * The index and the term of a log entry that is known to be committed. The log may not have it yet.
 *
 * @param storedIndex an earlier committed entry that the durable log has, or 0
 */
public record CommitPosition(long index, long term, long storedIndex) {
    /** Precedes all entries. */
    public static final CommitPosition NONE = new CommitPosition(0, 0, 0);
}
