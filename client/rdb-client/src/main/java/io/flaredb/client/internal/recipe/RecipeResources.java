package io.flaredb.client.internal.recipe;

import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.net.flow.Timer;
import java.util.concurrent.Executor;

/** The state of the recipes that a client shares with its views. Thread-safe. */
public final class RecipeResources {
    final LockManager locks;
    final LocalLockTable owners = new LocalLockTable();
    final KeyRegistration.Client registrations;
    final Timer timer;

    /**
     * Creates the state. The interfaces must not block, and must complete their futures on the
     * thread that has the result, so that a busy executor cannot delay a lock.
     *
     * @param watches serves locks and registrations, whose listeners never block
     */
    public RecipeResources(
            AsyncCasClient cas,
            AsyncLeaseClient leases,
            AsyncWatches watches,
            Timer timer,
            Executor executor) {
        this.locks =
                new LockManager(
                        cas,
                        leases,
                        /* revoker= */ leases,
                        watches,
                        /* viewMemory= */ null,
                        timer,
                        executor);
        this.registrations =
                new KeyRegistration.Client(
                        cas, leases, watches, locks.releases, timer, locks.executor);
        this.timer = timer;
    }

    /**
     * Ends all waits for locks, and marks all held locks as lost. Must be called before the
     * connections are closed. Blocks for at most a second.
     */
    public void close() {
        locks.close();
    }
}
