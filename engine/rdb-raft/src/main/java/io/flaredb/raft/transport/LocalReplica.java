package io.flaredb.raft.transport;

import io.flaredb.raft.RaftPeer;

/** The state of a replica against which {@link RaftService} validates requests. Thread-safe. */
public interface LocalReplica {
    RaftPeer self();

    /** Returns the highest term that the replica has persisted, or 0. Does not block. */
    long term();

    /**
     * Returns whether the replica has no configuration yet, because it is being added to a group.
     */
    boolean isJoining();

    /** See {@link io.flaredb.raft.StateMachine#canDecode}. */
    boolean canDecode(byte[] entry);

    /** Returns the index of the last entry that the replica has applied. Does not block. */
    long appliedIndex();

    /** Returns the term of a log entry, or 0 if the log does not contain it. May read the disk. */
    long termAt(long index);
}
