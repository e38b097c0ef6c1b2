package io.flaredb.raft.scheduler;

/** A queue of a group, run by the {@link RaftScheduler} when something waits in it. */
public interface GroupQueue extends Runnable {
    /** Whether it writes to the group's log, and then waits for the disk. */
    boolean isOfLog();

    /** Whether it would do so now, and once. */
    boolean writesOnce();
}
