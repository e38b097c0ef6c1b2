package io.flaredb.raft.transport;

import io.flaredb.raft.RaftPeer;
import io.flaredb.shaded.jraft.entity.LogId;
import org.jspecify.annotations.Nullable;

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

    /** Returns the position of the last durable entry, even if compacted. May read the disk. */
    LogId lastEntry();

    /** See {@link io.flaredb.raft.log.RaftLogEditor#jointEntryOfRemoval}. May read the disk. */
    @Nullable LogId jointEntryOfRemoval();
}
