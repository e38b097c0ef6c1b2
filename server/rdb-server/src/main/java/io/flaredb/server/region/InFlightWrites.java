package io.flaredb.server.region;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Deduplicates retries of a region's large writes while the first attempt is still replicating.
 * Thread-safe.
 *
 * <p>The state machine would discard the duplicate, but only after it has been sent to every
 * follower. On a slow link that delays later writes, which are then retried too.
 */
final class InFlightWrites {
    /** Smaller writes are not tracked, because replicating a duplicate costs little. */
    static final int MIN_BYTES = 4 * 1024;

    /** The values that are the same in every attempt. */
    private record WriteKey(
            long clientId, long sessionStartMillis, long sequence, long owner, KeyRange part) {}

    // bounded by WriteAdmission
    private final Map<WriteKey, CompletableFuture<ApplyResult>> outcomes =
            new ConcurrentHashMap<>();

    /** Proposes a command, or returns the outcome of an earlier attempt that is in flight. */
    CompletableFuture<ApplyResult> proposeOrJoin(
            RaftCommand.ClientCommand command,
            int sizeBytes,
            Supplier<CompletableFuture<ApplyResult>> proposal) {
        if (!(command instanceof RaftCommand.IdempotentWrite write) || sizeBytes < MIN_BYTES) {
            return proposal.get();
        }
        ClientRequestId id = write.id();
        WriteKey key =
                new WriteKey(
                        id.clientId(),
                        id.sessionStartMillis(),
                        id.sequence(),
                        id.owner(),
                        write.command().partRange());
        CompletableFuture<ApplyResult> outcome = new CompletableFuture<>();
        CompletableFuture<ApplyResult> earlier = outcomes.putIfAbsent(key, outcome);
        if (earlier != null) {
            return earlier;
        }
        Futures.started(proposal)
                .whenComplete((applied, failure) -> {
                    outcomes.remove(key); // first, so that a retry after a failure is proposed
                    Futures.complete(outcome, applied, failure);
                });
        return outcome;
    }
}
