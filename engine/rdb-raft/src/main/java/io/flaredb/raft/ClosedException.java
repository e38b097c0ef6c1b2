package io.flaredb.raft;

/** Indicates that the replica is closed or has failed. The operation had no effect. */
public final class ClosedException extends RaftFailure {

    public ClosedException(String message) {
        super(message, null);
    }
}
