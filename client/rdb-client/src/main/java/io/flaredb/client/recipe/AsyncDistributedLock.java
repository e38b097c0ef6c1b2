package io.flaredb.client.recipe;

import io.flaredb.client.AsyncRawKv;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link DistributedLock}. Its futures behave like those of {@link
 * AsyncRawKv}. If the caller cancels or completes a future, the contender leaves the queue, and
 * releases the lock if it has just acquired it.
 */
public interface AsyncDistributedLock {
    /** See {@link DistributedLock#acquire}. */
    CompletableFuture<HeldLock> acquire();

    /** See {@link DistributedLock#tryAcquire}. */
    CompletableFuture<Optional<HeldLock>> tryAcquire(Duration timeout);
}
