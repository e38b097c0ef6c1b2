package io.flaredb.client.coordination;

import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.lease.AsyncLeases;
import io.flaredb.client.watch.AsyncWatches;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The state that all locks and elections of one client share. Except for {@link #close}, its
 * methods are confined to the {@link CoordinationLoop}.
 */
final class LockManager {
    private static final long CLOSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A request for a lock, or a lock that is held. */
    interface Contender extends LockQueue.Subscriber {
        void onClientClosed();
    }

    final AsyncCasKv cas;
    final CoordinationLoop loop;
    final LeasePool leases;

    /** Runs the application's callbacks. */
    final Executor executor;

    private final AsyncWatches watches;
    private final Timer timer;
    private final Map<LockKeys, LockQueue> queues = new HashMap<>();
    private final Set<Contender> contenders = new HashSet<>();
    private boolean closed;

    LockManager(
            AsyncCasKv cas,
            AsyncLeases leases,
            AsyncWatches watches,
            Timer timer,
            Executor executor) {
        this.cas = cas;
        this.loop = new CoordinationLoop(timer);
        this.leases = new LeasePool(leases, loop);
        this.watches = watches;
        this.timer = timer;
        this.executor = executor;
    }

    /** Registers a contender. Returns false if the client is closed. */
    boolean add(Contender contender) {
        return !closed && contenders.add(contender);
    }

    /** Unregisters a contender and ends its subscription. */
    void remove(Contender contender, LockKeys keys) {
        contenders.remove(contender);
        LockQueue queue = queues.get(keys);
        if (queue != null) {
            queue.unsubscribe(contender);
        }
    }

    /** Returns the view of a lock if the client is watching the lock. */
    @Nullable LockQueue queue(LockKeys keys) {
        return queues.get(keys);
    }

    /** Subscribes to the view of a lock, and starts its watch if necessary. */
    LockQueue subscribe(LockKeys keys, Contender contender) {
        LockQueue queue =
                queues.computeIfAbsent(
                        keys,
                        absent -> new LockQueue(keys, watches, loop, () -> queues.remove(keys)));
        queue.subscribe(contender);
        return queue;
    }

    /**
     * Fails all requests and marks all held locks as lost. Waits up to a second for the revocation
     * of the leases that hold no lock, so that this client's waiters do not delay other clients.
     */
    void close() {
        CompletableFuture<Void> revoked = new CompletableFuture<>();
        loop.execute(() -> {
            closed = true;
            List.copyOf(contenders).forEach(Contender::onClientClosed);
            List.copyOf(queues.values()).forEach(LockQueue::close);
            leases.drain().whenComplete((done, error) -> revoked.complete(null));
        });
        Runnable cancelTimeout = timer.after(CLOSE_NANOS, () -> revoked.complete(null));
        revoked.join();
        cancelTimeout.run();
    }
}
