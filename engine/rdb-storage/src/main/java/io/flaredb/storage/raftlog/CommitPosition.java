package io.flaredb.storage.raftlog;

/** The index and the term of a log entry that is known to be committed. */
public record CommitPosition(long index, long term) {
    /** Precedes all entries. */
    public static final CommitPosition NONE = new CommitPosition(0, 0);
}
