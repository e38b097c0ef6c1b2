package io.flaredb.raft;

/**
 * The entry may have had its effect, may yet have it, or may never: the leader was lost. Or
 * somebody was asked to lead, did not within an election timeout, and may yet be elected.
 */
public final class RaftOutcomeUnknownException extends RaftFailure {
    private static final long serialVersionUID = 1L;

    public RaftOutcomeUnknownException(String message) {
        super(message, null);
    }
}
