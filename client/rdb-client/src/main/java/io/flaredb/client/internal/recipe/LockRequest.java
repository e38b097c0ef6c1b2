package io.flaredb.client.internal.recipe;

import com.google.common.math.LongMath;
import com.google.common.primitives.Longs;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.recipe.CoordinationLoop.Delay;
import io.flaredb.client.internal.recipe.LeasePool.PooledLease;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The state machine that acquires a lock for one caller. Confined to the {@link CoordinationLoop}.
 *
 * <p>If the lock has no holder and no waiter, the request creates the holder's key. Otherwise it
 * creates a waiter key whose ticket is one above the highest that it has seen, as in Lamport's
 * bakery algorithm. A later request sees that key and takes a higher ticket, so no waiter starves.
 * The request then waits until the holder hands the lock over, or until it is the first waiter of a
 * free lock.
 *
 * <p>At most one operation is in flight. After a write with an unknown outcome, the request revokes
 * its lease, which removes any key that it may have written, and starts again.
 *
 * <p>The timeout can end the caller's wait while an operation is in flight. The request then leaves
 * the queue in the background, and releases the lock if it has acquired it.
 */
public final class LockRequest implements LockManager.Contender {
    private static final ScanOptions LAST_KEY =
            ScanOptions.DEFAULT.withReverse(true).withKeysOnly(true).withLimit(1);

    /** With a shorter timeout, a stale view could make the request miss a free lock. */
    private static final long MIN_NANOS_TO_TRUST_VIEW = TimeUnit.SECONDS.toNanos(1);

    /**
     * The time after its timeout in which a request may complete its attempt, learn why that has
     * failed, or leave the queue.
     */
    private static final long GRACE_NANOS = TimeUnit.MILLISECONDS.toNanos(300);

    private static final int OVERLOAD_BACKOFF_FACTOR = 5;
    private static final long MAX_OVERLOAD_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** The timeout of a request that waits without a limit. */
    public static final long NO_TIMEOUT = Long.MAX_VALUE;

    /**
     * The operation that is in flight. Each one returns to {@code IDLE}, from which {@link
     * #advance} continues.
     */
    private enum State {
        /** Nothing is in flight. The request waits for its turn or for a retry. */
        IDLE,
        BORROWING_LEASE,
        /** Reads the queue or writes the first key. The lease has no other key. */
        JOINING,
        /** Takes a free lock as its first waiter. */
        CLAIMING,
        /** Reads whether the waiter key still exists, or whether the lock was handed over. */
        VERIFYING,
        /** Deletes the waiter key. */
        LEAVING,
        /** The result is complete. Late responses are ignored. */
        FINISHED
    }

    /**
     * How long the request continues. Even an expired request makes one attempt, which ends when it
     * finds the lock taken or fails.
     */
    private enum Wait {
        FIRST_ATTEMPT,
        /** The timeout has passed during the first attempt. */
        ONLY_ATTEMPT,
        UNTIL_TIMEOUT,
        TIMED_OUT,
        CANCELLED;

        Wait afterAttempt() {
            return switch (this) {
                case FIRST_ATTEMPT -> UNTIL_TIMEOUT;
                case ONLY_ATTEMPT -> TIMED_OUT;
                case UNTIL_TIMEOUT, TIMED_OUT, CANCELLED -> this;
            };
        }

        Wait afterTimeout() {
            return switch (this) {
                case FIRST_ATTEMPT -> ONLY_ATTEMPT;
                case UNTIL_TIMEOUT -> TIMED_OUT;
                case ONLY_ATTEMPT, TIMED_OUT, CANCELLED -> this;
            };
        }

        boolean isOver() {
            return this == TIMED_OUT || this == CANCELLED;
        }
    }

    /** How far a waiter can rely on the {@link LockQueue}. */
    private enum View {
        CURRENT,
        /** It has not changed since a write that relied on it had a conflict. */
        STALE,
        /** The waiter key may have been removed, by a handoff or otherwise. */
        MAY_HAVE_LOST_KEY
    }

    /** What a request does after a failure has cost it its place in the queue. */
    public enum OnOutage {
        REJOIN,
        FAIL
    }

    private final LockManager manager;
    private final LockKeys keys;
    private final Duration ttl;

    /** The value that a candidate publishes, or null for a lock. */
    private final @Nullable Bytes published;

    private final long timeoutNanos;

    /** The timeout of the caller's client or view. */
    private final Duration callTimeout;

    private final OnOutage onOutage;
    private final CompletableFuture<Optional<LockHold>> result = new CompletableFuture<>();
    private final CompletableFuture<Void> finished = new CompletableFuture<>();
    private final Backoff backoff =
            new Backoff(TimeUnit.MILLISECONDS.toNanos(20), TimeUnit.SECONDS.toNanos(1));

    private @Nullable PooledLease lease;
    private @Nullable Bytes waiterKey;
    private Bytes waiterValue = Bytes.EMPTY;
    private long waiterVersion;
    private Delay timeout = Delay.none();
    private Delay limit = Delay.none();
    private Delay retry = Delay.none();
    private State state = State.IDLE;
    private Wait wait;
    private View view = View.CURRENT;

    /** The time spent on successful operations since the last failure, while joining the queue. */
    private long joiningNanos;

    /** The failure that has kept the request from joining the queue, if any. */
    private @Nullable Throwable outage;

    public LockRequest(
            LockManager manager,
            LockKeys keys,
            Duration ttl,
            @Nullable Bytes published,
            long timeoutNanos,
            Duration callTimeout,
            OnOutage onOutage) {
        this.manager = manager;
        this.keys = keys;
        this.ttl = ttl;
        this.published = published;
        this.timeoutNanos = timeoutNanos;
        this.callTimeout = callTimeout;
        this.onOutage = onOutage;
        this.wait = timeoutNanos > 0 ? Wait.FIRST_ATTEMPT : Wait.ONLY_ATTEMPT;
    }

    /**
     * Starts the request. The future completes on the loop, when the request has the lock or has
     * left the queue, and at the latest shortly after the timeout. A single attempt has the timeout
     * of any other call. May be called on any thread.
     */
    public CompletableFuture<Optional<LockHold>> start() {
        long callNanos = callTimeout.toNanos();
        long limitNanos =
                LongMath.saturatedAdd(
                        timeoutNanos > 0 ? timeoutNanos : callNanos,
                        Math.min(GRACE_NANOS, callNanos));
        manager.loop.execute(() -> {
            if (!manager.add(this)) {
                onClientClosed();
                return;
            }
            if (timeoutNanos > 0 && timeoutNanos != NO_TIMEOUT) {
                timeout = manager.loop.after(timeoutNanos, () -> continueWith(wait.afterTimeout()));
            }
            if (limitNanos != NO_TIMEOUT) {
                limit = manager.loop.after(limitNanos, () -> stopWaiting(limitNanos));
            }
            advance();
        });
        return result;
    }

    /** Returns a future that completes when the request has stopped, also in the background. */
    public CompletableFuture<Void> finished() {
        return finished;
    }

    private void stopWaiting(long waitedNanos) {
        // A slow first attempt fails like any other call, or sooner if another node could serve it.
        boolean isUnanswered =
                wait == Wait.ONLY_ATTEMPT
                        && (waitedNanos > callTimeout.toNanos() || onOutage == OnOutage.FAIL);
        if (outage != null) {
            result.completeExceptionally(unavailable(outage));
        } else if (!isUnanswered) {
            result.complete(Optional.empty());
        } else {
            String reason =
                    "the cluster has not responded within %d ms"
                            .formatted(TimeUnit.NANOSECONDS.toMillis(waitedNanos));
            result.completeExceptionally(unavailable(new UnavailableException(reason)));
        }
        continueWith(Wait.CANCELLED);
    }

    /** Leaves the queue. The request may still acquire the lock. May be called on any thread. */
    public void cancel() {
        manager.loop.execute(() -> continueWith(Wait.CANCELLED));
    }

    private void continueWith(Wait next) {
        wait = next;
        advance();
    }

    /** Starts the next operation, if the request needs one. */
    private void advance() {
        if (state != State.IDLE) {
            return;
        }
        if (lease != null && !lease.isValid()) {
            discardLease();
            outage =
                    new UnavailableException(
                            "its lease was lost while it waited; try again, or use a longer TTL");
        }
        if (wait.isOver() || (onOutage == OnOutage.FAIL && outage != null)) {
            withdraw();
        } else if (retry.isPending()) {
            return;
        } else if (lease == null) {
            borrowLease();
        } else if (waiterKey == null) {
            join();
        } else {
            awaitLock(waiterKey);
        }
    }

    private void borrowLease() {
        state = State.BORROWING_LEASE;
        manager.loop.when(
                manager.leases.borrow(ttl, keys.range()), this::onLease, this::operationFailed);
    }

    private void onLease(PooledLease borrowed) {
        if (state == State.FINISHED) {
            manager.leases.discard(borrowed);
            return;
        }
        state = State.IDLE;
        lease = borrowed;
        borrowed.onLost(() -> manager.loop.execute(this::advance));
        advance();
    }

    private void join() {
        LockQueue queue = manager.queue(keys);
        LockKeys.Waiter last = queue != null && queue.showsFront() ? queue.lastWaiter() : null;
        if (last != null && timeoutNanos >= MIN_NANOS_TO_TRUST_VIEW) {
            enqueueAfter(last.ticket());
            return;
        }

        send(
                State.JOINING,
                manager.cas.scan(keys.range(), LAST_KEY),
                entries -> {
                    Bytes key = entries.isEmpty() ? null : entries.get(0).key();
                    LockKeys.Waiter waiter = key == null ? null : keys.parseWaiter(key);
                    if (waiter != null) {
                        enqueueAfter(waiter.ticket());
                    } else if (Objects.equals(key, keys.name())) {
                        enqueueAfter(0);
                    } else if (wait != Wait.CANCELLED) {
                        createHolderKey();
                    }
                });
    }

    private void createHolderKey() {
        send(
                State.JOINING,
                manager.cas.put(keys.name(), 0, newValue(), attachment()),
                outcome -> {
                    if (outcome instanceof CasResult.Swapped created) {
                        acquired(created.version());
                    } else {
                        enqueueAfter(0);
                    }
                });
    }

    private void enqueueAfter(long ticket) {
        wait = wait.afterAttempt();
        outage = null;
        if (wait.isOver()) {
            return;
        }
        Bytes key = manager.openQueue(keys).addWaiter(this, ticket, lease().id());
        // The events for the key can arrive before the response.
        waiterKey = key;
        waiterValue = newValue();
        view = View.CURRENT;
        send(
                State.JOINING,
                manager.cas.put(key, waiterValue, attachment()),
                version -> {
                    waiterVersion = version;
                    joiningNanos = 0;
                });
    }

    private void awaitLock(Bytes key) {
        LockQueue queue = Objects.requireNonNull(manager.queue(keys));
        VersionedValue holder = queue.holder();
        if (holder != null && published == null && holder.value().equals(waiterValue)) {
            acquired(holder.version());
        } else if (view == View.MAY_HAVE_LOST_KEY) {
            verify(key);
        } else if (holder == null && queue.showsFront() && view == View.CURRENT) {
            Map.Entry<Bytes, VersionedValue> first = queue.firstWaiter(null);
            if (first != null && first.getKey().equals(key)) {
                takeFreeLock(key, first.getValue().version());
            }
        }
    }

    private void takeFreeLock(Bytes key, long version) {
        view = View.STALE; // unless it changes, or the batch succeeds
        send(
                State.CLAIMING,
                manager.cas.batch(
                        List.of(
                                CasOperation.swap(keys.name(), 0, waiterValue, attachment()),
                                CasOperation.delete(key, version))),
                outcome -> {
                    if (outcome instanceof CasBatchResult.Swapped swapped) {
                        acquired(Objects.requireNonNull(swapped.versions().get(keys.name())));
                    }
                });
    }

    private void verify(Bytes key) {
        view = View.CURRENT;
        send(
                State.VERIFYING,
                manager.cas.get(key),
                entry -> {
                    if (entry.isEmpty()) {
                        checkForHandoff();
                    }
                });
    }

    /** Reads the holder's key after the waiter key has been removed. */
    private void checkForHandoff() {
        send(
                State.VERIFYING,
                manager.cas.get(keys.name()),
                holder -> {
                    if (holder.flatMap(VersionedValue::lease).equals(Optional.of(lease().id()))) {
                        acquired(holder.orElseThrow().version());
                    } else {
                        unsubscribe();
                    }
                });
    }

    private void withdraw() {
        if (waiterKey != null) {
            send(
                    State.LEAVING,
                    manager.cas.delete(waiterKey, waiterVersion),
                    outcome -> {
                        if (outcome instanceof CasResult.Swapped) {
                            unsubscribe();
                        } else {
                            checkForHandoff();
                        }
                    });
            return;
        }
        if (lease != null) {
            manager.leases.giveBack(lease);
            lease = null;
        }
        if (outage != null && wait != Wait.CANCELLED) {
            fail(unavailable(outage));
        } else {
            finish();
            result.complete(Optional.empty());
        }
    }

    private UnavailableException unavailable(Throwable cause) {
        String reason =
                cause instanceof OutcomeUnknownException unknown
                        ? unknown.reason()
                        : cause.getMessage();
        return new UnavailableException(
                "cannot acquire lock " + keys.name() + ": " + reason, cause);
    }

    private void acquired(long token) {
        PooledLease held = lease();
        if (!held.isValid()) {
            return; // advance() starts again
        }
        lease = null;
        LockHold hold = new LockHold(manager, keys, held, token, waiterKey, callTimeout);
        hold.start();
        finish();
        if (!result.complete(Optional.of(hold))) {
            hold.release();
        }
    }

    private <T> void send(State during, CompletableFuture<T> operation, Consumer<T> onResponse) {
        long startNanos = System.nanoTime();
        state = during;
        manager.loop.when(
                operation,
                response -> {
                    if (state != State.FINISHED) {
                        state = State.IDLE;
                        joiningNanos +=
                                during == State.JOINING ? System.nanoTime() - startNanos : 0;
                        onResponse.accept(response);
                        advance();
                    }
                },
                this::operationFailed);
    }

    private void operationFailed(Throwable error) {
        State failed = state;
        if (failed == State.FINISHED) {
            return;
        }
        state = State.IDLE;
        boolean leaseEnded = error instanceof LeaseEndedException;
        if (!leaseEnded && !LeasePool.isTransient(error)) {
            fail(error);
            return;
        }
        if (failed == State.JOINING && error instanceof UnavailableException) { // it had no effect
            unsubscribe();
        } else {
            discardLease();
        }
        if (!leaseEnded) { // an idle lease may have been revoked, which says nothing about the lock
            wait = wait.afterAttempt();
            outage = error;
        }
        // Slow responses mean overload, in which contenders that all start again would all fail
        // again.
        long overloadNanos =
                leaseEnded
                        ? 0
                        : Longs.min(
                                OVERLOAD_BACKOFF_FACTOR * joiningNanos,
                                ttl.toNanos(),
                                Math.max(0, timeoutNanos / 4),
                                MAX_OVERLOAD_BACKOFF_NANOS);
        joiningNanos = 0;
        retry =
                manager.loop.after(
                        backoff.nextDelayNanos()
                                + ThreadLocalRandom.current().nextLong(overloadNanos + 1),
                        this::advance);
        advance();
    }

    @Override
    public void onChange(RangeMirror.Change change) {
        onViewChanged(change.after() == null && Objects.equals(change.key(), waiterKey));
    }

    @Override
    public void onLoaded() {
        LockQueue queue = manager.queue(keys);
        onViewChanged(waiterKey != null && queue != null && !queue.contains(waiterKey));
    }

    private void onViewChanged(boolean mayHaveLostKey) {
        if (view != View.MAY_HAVE_LOST_KEY) {
            view = mayHaveLostKey ? View.MAY_HAVE_LOST_KEY : View.CURRENT;
        }
        advance();
    }

    /** Reports the lease to which a read has found the holder's key attached. */
    void onHolderRead(LeaseId holder) {
        if (lease != null && lease.id().equals(holder)) {
            onViewChanged(/* mayHaveLostKey= */ true);
        }
    }

    @Override
    public void onFailure(Throwable error) {
        fail(error);
    }

    @Override
    public void onClientClosed() {
        fail(new RequestRejectedException("this client is closed"));
    }

    private void fail(Throwable error) {
        discardLease();
        finish();
        result.completeExceptionally(error);
    }

    private void finish() {
        state = State.FINISHED;
        timeout.cancel();
        limit.cancel();
        retry.cancel();
        unsubscribe();
        manager.remove(this);
        finished.complete(null);
    }

    private void unsubscribe() {
        LockQueue queue = manager.queue(keys);
        if (queue != null && waiterKey != null) {
            queue.removeWaiter(waiterKey);
        }
        waiterKey = null;
    }

    private void discardLease() {
        if (lease != null) {
            manager.leases.discard(lease);
        }
        lease = null;
        unsubscribe();
    }

    /**
     * Returns the value for a new key. A lock's value is unique to that key, so the view proves a
     * handoff without a read. A delayed handoff to an earlier waiter key does not match.
     */
    private Bytes newValue() {
        return published != null ? published : LockValue.next();
    }

    private PooledLease lease() {
        return Objects.requireNonNull(lease);
    }

    private Expiry attachment() {
        return Expiry.lease(lease().id());
    }
}
