package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import org.jspecify.annotations.Nullable;

/** Maps JRaft status codes to {@link RaftFailure} exceptions. */
final class JRaftStatusMapper {
    private final JRaftGroup<?> group;

    JRaftStatusMapper(JRaftGroup<?> group) {
        this.group = group;
    }

    /** Maps the failure of an operation that had no effect or is always safe to retry. */
    RaftFailure of(Status status) {
        @Nullable RaftError error = status.getRaftError();
        if (error == RaftError.EPERM || error == RaftError.ENOENT) {
            return new NotLeaderException(group.state().leader());
        }
        if (error == RaftError.ENODESHUTDOWN || error == RaftError.ESHUTDOWN) {
            return closed();
        }
        String message = String.valueOf(status.getErrorMsg());
        return error == RaftError.ECATCHUP ? new NotCaughtUpException(message) : busy(status);
    }

    /** Only the message text distinguishes the causes of EBUSY. */
    static GroupBusyException busy(Status status) {
        String message = String.valueOf(status.getErrorMsg());
        return new GroupBusyException(
                message,
                status.getRaftError() == RaftError.EBUSY
                        ? reasonOfBusy(message)
                        : RejectionReason.CHANGE_NOT_READY);
    }

    private static RejectionReason reasonOfBusy(String message) {
        if (message.contains("transferring") || message.equals("Not a leader")) {
            return RejectionReason.LEADER_TRANSFER;
        }
        if (message.contains("configuration")) {
            return RejectionReason.CONFLICTING_CHANGE;
        }
        return message.contains("snapshot")
                ? RejectionReason.CHANGE_NOT_READY
                : RejectionReason.RAFT_QUEUE;
    }

    /** A read that has started fails if no quorum confirms the leader in time. */
    RaftFailure ofRead(Status status) {
        RaftFailure failure = of(status);
        return failure instanceof GroupBusyException && status.getRaftError() != RaftError.EBUSY
                ? new GroupBusyException(
                        String.valueOf(status.getErrorMsg()), RejectionReason.NO_QUORUM)
                : failure;
    }

    /**
     * Maps the failure of a configuration change. As for a {@link Proposal}, only the message text
     * distinguishes a change that never started from one that the next leader may commit.
     */
    RaftFailure ofConfigurationChange(Status status) {
        return status.getRaftError() == RaftError.EPERM
                        && !JRaftGroup.NOT_LEADER.equals(status.getErrorMsg())
                ? new RaftOutcomeUnknownException(
                        "the outcome of the configuration change is unknown: "
                                + status.getErrorMsg())
                : of(status);
    }

    ClosedException closed() {
        return new ClosedException(
                "replica "
                        + group.self()
                        + " of region "
                        + group.region()
                        + " is not running on this store");
    }
}
