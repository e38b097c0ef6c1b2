package io.flaredb.raft;

import io.flaredb.runtime.RejectionReason;

/**
 * Indicates that the group is temporarily unable to accept the operation, for example because its
 * proposal queue is full or a leadership transfer or configuration change is in progress. The
 * operation had no effect and can be retried.
 */
public final class GroupBusyException extends RaftFailure {

    private final RejectionReason reason;

    public GroupBusyException(String message) {
        this(message, RejectionReason.RAFT_QUEUE);
    }

    public GroupBusyException(String message, RejectionReason reason) {
        super(message, null);
        this.reason = reason;
    }

    public RejectionReason reason() {
        return reason;
    }
}
