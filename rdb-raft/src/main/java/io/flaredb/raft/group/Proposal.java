package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.error.RaftError;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** An entry's way back to who proposed it. */
final class Proposal<R> implements Closure {
    private final CompletableFuture<R> outcome = new CompletableFuture<>();
    private final RaftGroup<R> group;
    private final byte[] bytes;
    private final @Nullable Object decoded;

    Proposal(RaftGroup<R> group, byte[] bytes, @Nullable Object decoded) {
        this.group = group;
        this.bytes = bytes;
        this.decoded = decoded;
    }

    /**
     * What the bytes of a committed entry were made of; null: not known. Only of the very array
     * that was proposed, so that no replica can apply anything but what its log has.
     */
    @Nullable Object decoded(byte[] committed) {
        return committed == bytes ? decoded : null;
    }

    CompletableFuture<R> outcome() {
        return outcome;
    }

    /** The entry was applied. */
    void complete(R result) {
        outcome.complete(result);
    }

    /** Called by the library only if the entry was not applied here. */
    @Override
    public void run(Status status) {
        outcome.completeExceptionally(failure(status));
    }

    private RaftFailure failure(Status status) {
        @Nullable RaftError error = status.getRaftError();
        if (error == RaftError.EBUSY) {
            return new GroupBusyException(String.valueOf(status.getErrorMsg()));
        }
        if (error == RaftError.ENODESHUTDOWN) {
            return new ClosedException("the replica is closing");
        }
        // The library has one code for "not appended, this is no leader" and for "appended, but
        // leadership was lost since"; only the text tells. Whatever is not surely the first is
        // taken for the second, so a library that words it otherwise costs answers, not safety.
        if (error == RaftError.EPERM && "Is not leader.".equals(status.getErrorMsg())) {
            return new NotLeaderException(group.state().leader());
        }
        return new RaftOutcomeUnknownException(
                "the entry's fate is unknown: " + status.getErrorMsg());
    }
}
