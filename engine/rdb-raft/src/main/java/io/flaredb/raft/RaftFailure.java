package io.flaredb.raft;

import org.jspecify.annotations.Nullable;

/** The base class of the exceptions with which Raft group operations fail. */
public abstract sealed class RaftFailure extends RuntimeException
        permits NotLeaderException,
                GroupBusyException,
                NotCaughtUpException,
                RaftOutcomeUnknownException,
                ClosedException {
    RaftFailure(String message, @Nullable Throwable cause) {
        // No stack trace: these failures are expected, and frequent while a group has no leader.
        super(message, cause, false, false);
    }
}
