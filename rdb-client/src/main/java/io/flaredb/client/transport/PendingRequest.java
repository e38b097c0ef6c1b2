package io.flaredb.client.transport;

import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.BatchResponse.ResponseCase;
import io.flaredb.proto.kv.KvMethod;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;

/** One request among those that share a stream, from its making to its end. */
final class PendingRequest<A> {
    private final KvMethod.Batching<?, A> batching;
    private final BatchCommand wire;
    private final Runnable whenSlow;
    private final long endNanos; // of System.nanoTime
    private long nextNanos; // when its patience is over, then its end; for the event loop
    private final CompletableFuture<A> result = new CompletableFuture<>();

    private PendingRequest(
            KvMethod.Batching<?, A> batching,
            BatchCommand wire,
            Runnable whenSlow,
            long patienceNanos,
            long timeoutNanos) {
        long now = System.nanoTime();
        this.batching = batching;
        this.wire = wire;
        this.whenSlow = whenSlow;
        this.nextNanos = now + patienceNanos;
        this.endNanos = now + timeoutNanos;
    }

    /**
     * @param id no other of the same stream has it
     */
    static <Q, A> PendingRequest<A> of(
            long id,
            KvMethod.Batching<Q, A> batching,
            Q request,
            long patienceNanos,
            long timeoutNanos,
            Runnable whenSlow) {
        return new PendingRequest<>(
                batching, batching.wrapRequest(id, request), whenSlow, patienceNanos, timeoutNanos);
    }

    long id() {
        return wire.getId();
    }

    BatchCommand wire() {
        return wire;
    }

    /** How long it is until it is {@link #overdue}. */
    long remainingNanos(long nowNanos) {
        return nextNanos - nowNanos;
    }

    /** Whether it may be answered yet, though it is overdue: the next time is its end. */
    boolean goesOn(long nowNanos) {
        nextNanos = endNanos;
        return endNanos - nowNanos > 0;
    }

    /** Of a command that was sent. */
    void overdue(long nowNanos) {
        if (goesOn(nowNanos)) {
            whenSlow.run();
        } else {
            fail(Status.DEADLINE_EXCEEDED, true);
        }
    }

    /** Fails with a {@link CallFailedException}. */
    CompletableFuture<A> result() {
        return result;
    }

    void answered(BatchResponse answer) {
        A response = batching.unwrapResponse(answer);
        if (response != null) {
            result.complete(response);
        } else if (answer.getResponseCase() == ResponseCase.ERROR) {
            fail(
                    Status.fromCodeValue(answer.getError().getCode())
                            .withDescription(answer.getError().getMessage()),
                    true);
        } else {
            fail(Status.INTERNAL.withDescription("the answer is to another request"), true);
        }
    }

    /**
     * @param maybeSent false: the store has surely seen nothing of it
     */
    void fail(Status status, boolean maybeSent) {
        result.completeExceptionally(new CallFailedException(status, maybeSent));
    }
}
