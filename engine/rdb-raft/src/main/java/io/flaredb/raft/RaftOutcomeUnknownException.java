package io.flaredb.raft;

/**
 * Indicates that an operation may or may not have taken effect, and may still do so.
 *
 * <p>This happens when leadership is lost after an entry was proposed, or when the target of a
 * leadership transfer is not elected within an election timeout.
 */
public final class RaftOutcomeUnknownException extends RaftFailure {

    public RaftOutcomeUnknownException(String message) {
        super(message, null);
    }
}
