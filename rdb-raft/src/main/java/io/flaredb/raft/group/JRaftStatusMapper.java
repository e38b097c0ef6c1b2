package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import org.jspecify.annotations.Nullable;

/** What it means for who asked a group that the library does not do it. */
record JRaftStatusMapper(RaftGroup<?> group) {
    /** Of what has no effect if it fails, or may be asked for again in any case. */
    RaftFailure of(Status status) {
        @Nullable RaftError error = status.getRaftError();
        if (error == RaftError.EPERM || error == RaftError.ENOENT) {
            return new NotLeaderException(group.state().leader());
        }
        if (error == RaftError.ENODESHUTDOWN || error == RaftError.ESHUTDOWN) {
            return closed();
        }
        String why = String.valueOf(status.getErrorMsg());
        return error == RaftError.ECATCHUP
                ? new NotCaughtUpException(why)
                : new GroupBusyException(why);
    }

    /**
     * Of a change of members. As with a {@link Proposal}, only the text tells whether it was not
     * begun, or is in a log that the next leader may have.
     */
    RaftFailure ofChange(Status status) {
        return status.getRaftError() == RaftError.EPERM
                        && !RaftGroup.NOT_LEADER.equals(status.getErrorMsg())
                ? new RaftOutcomeUnknownException(
                        "the change's fate is unknown: " + status.getErrorMsg())
                : of(status);
    }

    ClosedException closed() {
        return new ClosedException(
                "replica " + group.self() + " of region " + group.region() + " does not run here");
    }
}
