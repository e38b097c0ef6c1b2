package io.flaredb.raft.scheduler;

/** An event queue of a Raft group. The {@link RaftScheduler} runs it when it has pending events. */
public interface GroupQueue extends Runnable {
    /** Returns whether this queue writes to the group's log and waits for an fsync. */
    boolean isLogQueue();

    /**
     * Returns whether this is a log queue with exactly one pending event, so that it writes once.
     */
    boolean hasSingleLogWrite();
}
