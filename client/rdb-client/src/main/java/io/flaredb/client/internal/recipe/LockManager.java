package io.flaredb.client.internal.recipe;

import io.flaredb.client.internal.concurrent.CallbackPool;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The state that all locks and elections of one client share. Except for closing, its methods are
 * confined to the {@link CoordinationLoop}.
 */
public final class LockManager {
    public static final long CLOSE_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int LOSS_THREADS = 32;
    private static final int COMPLETION_THREADS = 8;

    /** A request for a lock, or a lock that is held. */
    interface Contender extends LockQueue.Subscriber {
        void onClientClosed();
    }

    final AsyncCasClient cas;
    final CoordinationLoop loop;
    final LeasePool leases;
    final PendingReleases releases = new PendingReleases();

    final LockConfirmer confirmer;

    /** Separate from the pool for leases, so that their callbacks cannot delay those of locks. */
    final CallbackPool lossCallbacks;

    /** Completes the application's futures, never on the calling thread. */
    final Executor executor;

    private final CallbackPool completions;

    private final AsyncWatches watches;
    private final @Nullable IntConsumer viewMemory;
    private final Timer timer;
    private final Map<LockKeys, LockQueue> queues = new HashMap<>();
    private final Set<Contender> contenders = new HashSet<>();
    private boolean closed;

    public LockManager(
            AsyncCasClient cas,
            AsyncLeaseClient leases,
            AsyncLeaseClient revoker,
            AsyncWatches watches,
            @Nullable IntConsumer viewMemory,
            Timer timer,
            Executor executor) {
        this.cas = cas;
        this.loop = new CoordinationLoop(timer);
        this.leases = new LeasePool(leases, revoker, loop);
        this.watches = watches;
        this.viewMemory = viewMemory;
        this.timer = timer;
        this.confirmer = new LockConfirmer(timer);
        this.lossCallbacks =
                new CallbackPool("flaredb-lock-lost", LOSS_THREADS, Duration.ZERO, timer);
        this.completions =
                new CallbackPool("flaredb-lock-result", COMPLETION_THREADS, Duration.ZERO, timer);
        this.executor = completions.relayTo(executor);
    }

    /** Runs a task on the coordination loop. May be called from any thread. */
    public void execute(Runnable task) {
        loop.execute(task);
    }

    /** Releases a lock that its requester has not received, by revoking its lease. */
    public void discard(LockHold hold) {
        leases.discard(hold.detach());
    }

    /** Registers a contender. Returns false if the client is closed. */
    boolean add(Contender contender) {
        return !closed && contenders.add(contender);
    }

    void remove(Contender contender) {
        contenders.remove(contender);
    }

    /** Returns the view of a lock if the client is watching the lock. */
    @Nullable LockQueue queue(LockKeys keys) {
        return queues.get(keys);
    }

    /** Returns the view of a lock, to which the caller must add a contender. */
    LockQueue openQueue(LockKeys keys) {
        return queues.computeIfAbsent(
                keys,
                absent ->
                        new LockQueue(
                                keys, cas, watches, loop, viewMemory, () -> queues.remove(keys)));
    }

    /**
     * Fails all requests and marks all held locks as lost. Waits up to a second for the releases in
     * flight and for the revocation of the leases that hold no lock, so that their keys do not
     * delay other clients.
     */
    void close() {
        CompletableFuture<Void> revoked = endContenders();
        Runnable cancelTimeout = timer.after(CLOSE_NANOS, () -> revoked.complete(null));
        revoked.join();
        cancelTimeout.run();
        confirmer.close();
        lossCallbacks.close();
        completions.close();
    }

    /** The first step of {@link #close}. The future completes after the revocations. */
    public CompletableFuture<Void> endContenders() {
        CompletableFuture<Void> revoked = new CompletableFuture<>();
        loop.execute(() -> {
            closed = true;
            List.copyOf(contenders).forEach(Contender::onClientClosed);
            List.copyOf(queues.values()).forEach(LockQueue::close);
            CompletableFuture<Void> drained = leases.drain();
            releases.allEnded() // each release ends by passing its lease to the pool
                    .thenComposeAsync(_ -> leases.drain(), loop::execute)
                    .runAfterBoth(drained, () -> revoked.complete(null));
        });
        return revoked;
    }
}
