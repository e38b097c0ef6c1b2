package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** A pending proposal: the JRaft closure that returns an entry's result to its proposer. */
final class Proposal<R> implements Closure {
    private final CompletableFuture<R> outcome = new CompletableFuture<>();
    private final JRaftGroup<R> group;
    private final byte[] bytes;
    private final @Nullable Object decoded;

    Proposal(JRaftGroup<R> group, byte[] bytes, @Nullable Object decoded) {
        this.group = group;
        this.bytes = bytes;
        this.decoded = decoded;
    }

    /**
     * Returns the decoded form of a committed entry, or null if it is unavailable. The arrays are
     * compared by identity, which guarantees that a replica applies only what is in its log.
     */
    @Nullable Object decoded(byte[] committed) {
        return committed == bytes ? decoded : null;
    }

    CompletableFuture<R> outcome() {
        return outcome;
    }

    /** Completes the proposal after its entry has been applied. */
    void complete(R result) {
        outcome.complete(result);
    }

    /**
     * Fails the proposal. JRaft calls this method only if the entry was not applied on this
     * replica.
     */
    @Override
    public void run(Status status) {
        outcome.completeExceptionally(failure(status));
    }

    private RaftFailure failure(Status status) {
        @Nullable RaftError error = status.getRaftError();
        if (error == RaftError.EBUSY) {
            return JRaftStatusMapper.busy(status);
        }
        if (error == RaftError.ENODESHUTDOWN) {
            return new ClosedException("the replica is closing");
        }
        // JRaft reports EPERM both when a follower rejects the entry and when leadership is lost
        // after the append. Only the message text differs. Any unrecognized text is treated as an
        // unknown outcome, so this remains safe if JRaft changes its wording.
        String message = String.valueOf(status.getErrorMsg());
        if (error == RaftError.EPERM
                && (message.equals("Is not leader.") || message.startsWith("expected_term="))) {
            return new NotLeaderException(group.state().leader());
        }
        return new RaftOutcomeUnknownException(
                "the leader has not confirmed the log entry: " + status.getErrorMsg());
    }
}
