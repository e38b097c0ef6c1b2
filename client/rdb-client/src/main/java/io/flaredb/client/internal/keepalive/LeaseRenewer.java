package io.flaredb.client.internal.keepalive;

import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.ListMultimap;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Renews all managed leases of one client with one timer entry. Thread-safe.
 *
 * <p>A lease is renewed after a third of its TTL. That time is rounded down to a grid, so leases
 * that were granted at different times share one request per region. A lease is lost if no renewal
 * has succeeded shortly before its TTL has passed since the last successful one was sent.
 */
public final class LeaseRenewer implements AutoCloseable {
    private static final int RENEWALS_PER_TTL = 3;

    /** The grid step is the largest power of two up to this fraction of the TTL. */
    private static final int GRID_DIVISOR = 12;

    private static final long MAX_GRID_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** This fraction of the TTL allows for clock drift and for the delivery of the notification. */
    private static final int MARGIN_DIVISOR = 20;

    /** Schedules actions; see {@link io.flaredb.net.flow.Timer#after}. */
    @FunctionalInterface
    public interface Scheduler {
        Runnable after(long nanos, Runnable action);
    }

    private enum State {
        /** Waits for the next renewal. */
        IDLE,
        /** A renewal is in flight. */
        RENEWING,
        /** No renewal succeeded in time, or the client was closed. The lease may still exist. */
        TIMED_OUT,
        /** The cluster has ended the lease. */
        ENDED,
        /** The holder closed or abandoned the lease while it was valid. */
        STOPPED
    }

    private final LeaseTransport transport;
    private final Scheduler scheduler;
    private final LongSupplier clock;
    private final Executor callbackExecutor;
    private final Executor completionExecutor;
    private final ClientMetrics metrics;
    private final long originNanos;

    /** Guards the state of this object and of its leases. No callback runs while it is held. */
    private final Object lock = new Object();

    /** The valid leases, ordered by the time of their next renewal or of their loss. */
    @GuardedBy("lock")
    private final NavigableSet<ManagedLease> queue =
            new TreeSet<>(
                    Comparator.<ManagedLease>comparingLong(lease -> lease.wakeAt)
                            .thenComparingLong(lease -> lease.sequence));

    /** The valid leases. An ID has several if the application has called keepAlive for it again. */
    @GuardedBy("lock")
    private final ListMultimap<LeaseId, ManagedLease> byId = ArrayListMultimap.create();

    @GuardedBy("lock")
    private long nextSequence;

    @GuardedBy("lock")
    private long timerAt = Long.MAX_VALUE;

    @GuardedBy("lock")
    private Runnable cancelTimer = () -> {};

    @GuardedBy("lock")
    private boolean closed;

    /**
     * Creates a renewer. It schedules nothing while it has no lease.
     *
     * @param scheduler must remain open until this renewer is closed
     * @param clock a monotonic clock in nanoseconds
     * @param callbackExecutor runs the application's loss callbacks
     * @param completionExecutor completes {@link Lease#closeAsync}
     */
    public LeaseRenewer(
            LeaseTransport transport,
            Scheduler scheduler,
            LongSupplier clock,
            Executor callbackExecutor,
            Executor completionExecutor,
            ClientMetrics metrics) {
        this.transport = transport;
        this.scheduler = scheduler;
        this.clock = clock;
        this.callbackExecutor = callbackExecutor;
        this.completionExecutor = completionExecutor;
        this.metrics = metrics;
        this.originNanos = clock.getAsLong();
    }

    /** Returns the current time in nanoseconds, on the scale of the {@code sentAt} parameters. */
    public long now() {
        return clock.getAsLong() - originNanos;
    }

    /** Returns whether a lease that was granted or renewed at this time needs its next renewal. */
    public boolean isDue(Duration ttl, long sentAt) {
        return now() - sentAt >= ttl.toNanos() / RENEWALS_PER_TTL;
    }

    /**
     * Starts renewing a lease.
     *
     * @param sentAt the time before its grant or its last successful renewal was sent
     * @param closeTimeout the timeout of the revocation when the lease is closed
     */
    public Lease manage(LeaseId id, Duration ttl, long sentAt, Duration closeTimeout) {
        synchronized (lock) {
            ManagedLease lease = new ManagedLease(id, ttl, closeTimeout, nextSequence++);
            if (closed) {
                lease.state = State.TIMED_OUT;
            } else {
                byId.put(id, lease);
                onRenewed(lease, sentAt);
                armTimer();
            }
            return lease;
        }
    }

    /**
     * Keeps renewing a lease after its TTL has passed, in the shared requests. It is then invalid
     * until a renewal succeeds, and is lost only if it has ended or the client is closed.
     *
     * @param lease a result of {@link #manage} that is not exposed to the application
     */
    public static void renewThroughOutages(Lease lease) {
        ((ManagedLease) lease).disableTimeout();
    }

    /** Reports the loss of a lease that is known to have ended. */
    public void onEnded(LeaseId id) {
        List<Runnable> callbacks = new ArrayList<>();
        synchronized (lock) {
            for (ManagedLease lease : List.copyOf(byId.get(id))) {
                lose(lease, State.ENDED, callbacks);
            }
        }
        dispatch(callbacks);
    }

    /** Stops all renewals and reports every valid lease as lost. Revokes nothing. */
    @Override
    public void close() {
        List<Runnable> callbacks = new ArrayList<>();
        synchronized (lock) {
            closed = true;
            cancelTimer.run();
            while (!queue.isEmpty()) {
                lose(queue.first(), State.TIMED_OUT, callbacks);
            }
        }
        dispatch(callbacks);
    }

    private void onTimer() {
        ListMultimap<LeaseId, ManagedLease> due = ArrayListMultimap.create();
        List<Runnable> callbacks = new ArrayList<>();
        long now;
        long timeoutNanos = Long.MAX_VALUE;
        synchronized (lock) {
            now = now();
            while (!queue.isEmpty() && queue.first().wakeAt <= now) {
                ManagedLease lease = queue.first();
                if (now >= lease.lostAt()) {
                    lose(lease, State.TIMED_OUT, callbacks);
                } else {
                    lease.state = State.RENEWING;
                    reschedule(lease, now + lease.ttlNanos);
                    due.put(lease.id, lease);
                    timeoutNanos = Math.min(timeoutNanos, lease.ttlNanos);
                }
            }
            timerAt = Long.MAX_VALUE;
            armTimer();
        }
        dispatch(callbacks);
        if (!due.isEmpty()) {
            transport.renew(
                    List.copyOf(due.keySet()),
                    Duration.ofNanos(timeoutNanos),
                    new Renewal(due, now));
        }
    }

    @GuardedBy("lock")
    private void onRenewed(ManagedLease lease, long sentAt) {
        lease.state = State.IDLE;
        lease.validUntil = sentAt + lease.ttlNanos - lease.ttlNanos / MARGIN_DIVISOR;
        reschedule(lease, lease.floorToGrid(sentAt + lease.ttlNanos / RENEWALS_PER_TTL));
    }

    @GuardedBy("lock")
    private void reschedule(ManagedLease lease, long wakeAt) {
        queue.remove(lease);
        lease.wakeAt = Math.min(wakeAt, lease.lostAt());
        queue.add(lease);
    }

    @GuardedBy("lock")
    private void armTimer() {
        if (!queue.isEmpty() && queue.first().wakeAt < timerAt) {
            cancelTimer.run();
            timerAt = queue.first().wakeAt;
            cancelTimer = scheduler.after(Math.max(0, timerAt - now()), this::onTimer);
        }
    }

    @GuardedBy("lock")
    private void lose(ManagedLease lease, State reason, List<Runnable> callbacks) {
        callbacks.addAll(lease.lossCallbacks);
        if (metrics != ClientMetrics.NONE) {
            callbacks.add(metrics::leaseLost);
        }
        remove(lease, reason);
    }

    @GuardedBy("lock")
    private void remove(ManagedLease lease, State finalState) {
        lease.state = finalState;
        lease.lossCallbacks.clear();
        queue.remove(lease);
        byId.remove(lease.id, lease);
    }

    private void dispatch(List<Runnable> callbacks) {
        // Locks first, because queueing thousands of the application's callbacks takes time.
        for (Runnable callback : callbacks) {
            if (callback instanceof NonBlockingCallback) {
                callback.run();
            }
        }
        for (Runnable callback : callbacks) {
            if (!(callback instanceof NonBlockingCallback)) {
                Futures.dispatch(callbackExecutor, callback);
            }
        }
    }

    /** Applies the results of the renewals that were sent together. */
    private final class Renewal implements LeaseTransport.RenewalListener {
        private final ListMultimap<LeaseId, ManagedLease> leases;
        private final long sentAt;

        Renewal(ListMultimap<LeaseId, ManagedLease> leases, long sentAt) {
            this.leases = leases;
            this.sentAt = sentAt;
        }

        @Override
        public void onResponse(LeaseId id, boolean live) {
            if (live) {
                complete(id, true);
            } else {
                onEnded(id);
            }
        }

        @Override
        public void onFailure(LeaseId id) {
            complete(id, false);
        }

        private void complete(LeaseId id, boolean renewed) {
            synchronized (lock) {
                long now = now();
                for (ManagedLease lease : leases.get(id)) {
                    // isValid() may have returned false, so a late response must not revive the
                    // lease.
                    if (lease.state != State.RENEWING || now >= lease.lostAt()) {
                        continue;
                    }
                    if (renewed) {
                        onRenewed(lease, sentAt);
                    } else {
                        lease.state = State.IDLE;
                        reschedule(lease, lease.floorToGrid(now) + lease.gridNanos);
                    }
                }
                armTimer();
            }
        }
    }

    /** One handle of a lease. The renewer's lock guards its mutable fields. */
    private final class ManagedLease implements Lease {
        private final LeaseId id;
        private final long ttlNanos;
        private final long gridNanos;
        private final Duration closeTimeout;
        private final long sequence;
        private final List<Runnable> lossCallbacks = new ArrayList<>(0);
        private State state = State.IDLE;
        private long validUntil;
        private long wakeAt;
        private boolean timesOut = true;

        /** Null until the lease is closed or abandoned. */
        private @Nullable CompletableFuture<Void> closing;

        ManagedLease(LeaseId id, Duration ttl, Duration closeTimeout, long sequence) {
            this.id = id;
            this.ttlNanos = ttl.toNanos();
            this.gridNanos = Long.highestOneBit(Math.min(ttlNanos / GRID_DIVISOR, MAX_GRID_NANOS));
            this.closeTimeout = closeTimeout;
            this.sequence = sequence;
        }

        private long floorToGrid(long time) {
            return time - time % gridNanos;
        }

        private void disableTimeout() {
            synchronized (lock) {
                timesOut = false;
            }
        }

        private long lostAt() {
            return timesOut ? validUntil : Long.MAX_VALUE;
        }

        private boolean isManaged() {
            return state == State.IDLE || state == State.RENEWING;
        }

        @Override
        public LeaseId id() {
            return id;
        }

        @Override
        public Duration ttl() {
            return Duration.ofNanos(ttlNanos);
        }

        @Override
        public boolean isValid() {
            synchronized (lock) {
                return isManaged() && now() < validUntil;
            }
        }

        @Override
        public Duration remaining() {
            synchronized (lock) {
                return Duration.ofNanos(isManaged() ? Math.max(0, validUntil - now()) : 0);
            }
        }

        @Override
        public void onLost(Runnable task) {
            Objects.requireNonNull(task, "callback");
            Runnable callback =
                    task instanceof NonBlockingCallback
                            ? task
                            : ApplicationCode.callback(
                                    () -> "the loss callback of lease " + id, task);
            synchronized (lock) {
                if (isManaged()) {
                    lossCallbacks.add(callback);
                    return;
                }
                if (state == State.STOPPED) {
                    return;
                }
            }
            dispatch(List.of(callback));
        }

        @Override
        public void abandon() {
            stop(false);
        }

        @Override
        public CompletableFuture<Void> closeAsync() {
            return ApplicationCode.continuation().completeOn(completionExecutor, stop(true));
        }

        @Override
        public void close() {
            Futures.awaitUnlessInterrupted(stop(true));
        }

        /** Stops the renewals. Only the first call may revoke the lease. */
        private CompletableFuture<Void> stop(boolean revoke) {
            CompletableFuture<Void> done = new CompletableFuture<>();
            List<Runnable> callbacks = new ArrayList<>();
            boolean mayExist;
            synchronized (lock) {
                if (closing != null) {
                    return closing;
                }
                closing = done;
                if (isValid()) {
                    remove(this, State.STOPPED);
                } else if (isManaged()) {
                    lose(this, State.TIMED_OUT, callbacks);
                }
                mayExist = state != State.ENDED;
            }
            dispatch(callbacks);
            if (revoke && mayExist) {
                transport
                        .revoke(id, closeTimeout)
                        .exceptionally(expiresInstead -> null)
                        .thenAccept(done::complete);
            } else {
                done.complete(null);
            }
            return done;
        }

        @Override
        public String toString() {
            return "lease " + id;
        }
    }
}
