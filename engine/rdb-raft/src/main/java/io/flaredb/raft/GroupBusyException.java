package io.flaredb.raft;

/**
 * Indicates that the group is temporarily unable to accept the operation, for example because its
 * proposal queue is full or a leadership transfer or configuration change is in progress. The
 * operation had no effect and can be retried.
 */
public final class GroupBusyException extends RaftFailure {

    public GroupBusyException(String message) {
        super(message, null);
    }
}
