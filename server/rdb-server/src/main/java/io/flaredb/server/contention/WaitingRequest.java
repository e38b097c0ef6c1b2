package io.flaredb.server.contention;

import java.util.concurrent.CompletableFuture;

/** A request that a {@link LockWaitQueue} has parked. Its methods must not block. */
public interface WaitingRequest {
    /** Makes an attempt. If that is blocked, the request parks again with the same waiter. */
    void resume();

    /** Fails the request while it is parked. */
    void reject(Throwable failure);

    /** Completes when the request has ended. */
    CompletableFuture<?> outcome();
}
