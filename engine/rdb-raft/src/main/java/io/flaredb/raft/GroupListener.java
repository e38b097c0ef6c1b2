package io.flaredb.raft;

/**
 * Receives a group's leadership and configuration changes, in log order.
 *
 * <p>Callbacks must not block. They usually run on the group's apply thread, but also on the thread
 * that registers the listener or closes the group.
 */
public interface GroupListener {
    /** Called when the leader or this replica's role changes. */
    void stateChanged(GroupState state);

    /** Called when a configuration change is committed. A joint configuration is never reported. */
    default void membersChanged(RaftConfiguration members) {}
}
