package io.flaredb.raft;

/** Indicates that the replica is closed or has failed. The operation had no effect. */
public final class ClosedException extends RaftFailure {
    private static final long serialVersionUID = 1L;

    public ClosedException(String message) {
        super(message, null);
    }
}
