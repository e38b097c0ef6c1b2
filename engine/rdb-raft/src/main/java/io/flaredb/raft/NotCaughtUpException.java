package io.flaredb.raft;

/**
 * Indicates that a configuration change was aborted because the new peer did not catch up with the
 * leader.
 *
 * <p>No log lists the peer as a member, so its replica can safely be removed. Other failures give
 * no such guarantee.
 */
public final class NotCaughtUpException extends RaftFailure {

    public NotCaughtUpException(String message) {
        super(message, null);
    }
}
