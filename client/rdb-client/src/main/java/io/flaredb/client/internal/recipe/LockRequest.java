package io.flaredb.client.internal.recipe;

import com.google.common.primitives.Longs;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.LeaseEndedException;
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
 */
final class LockRequest implements LockManager.Contender {
    private static final ScanOptions LAST_KEY =
            ScanOptions.DEFAULT.withReverse(true).withKeysOnly(true).withLimit(1);

    /** With a shorter timeout, a stale view could make the request miss a free lock. */
    private static final long MIN_NANOS_TO_TRUST_VIEW = TimeUnit.SECONDS.toNanos(1);

    private static final int OVERLOAD_BACKOFF_FACTOR = 5;
    private static final long MAX_OVERLOAD_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** The timeout of a request that waits without a limit. */
    static final long NO_TIMEOUT = Long.MAX_VALUE;

    private final LockManager manager;
    private final LockKeys keys;
    private final Duration ttl;

    /** The value that a candidate publishes, or null for a lock. */
    private final @Nullable Bytes published;

    private final long timeoutNanos;
    private final CompletableFuture<Optional<LockHold>> result = new CompletableFuture<>();
    private final Backoff backoff =
            new Backoff(TimeUnit.MILLISECONDS.toNanos(20), TimeUnit.SECONDS.toNanos(1));

    private @Nullable PooledLease lease;
    private @Nullable Bytes waiterKey;
    private Bytes waiterValue = Bytes.EMPTY;
    private long waiterVersion;
    private Delay timeout = Delay.none();
    private Delay retry = Delay.none();
    private boolean inFlight;
    private boolean timedOut;
    private boolean cancelled;
    private boolean failsOnOutage;

    /** Whether the lease has no key, except for that of a write in flight. */
    private boolean isJoining;

    /** The time spent on successful operations since the last failure, while joining the queue. */
    private long joiningNanos;

    /** Whether the request has found the lock taken or has failed once, so that it may time out. */
    private boolean attempted;

    /** Whether the waiter key may have been removed, by a handoff or otherwise. */
    private boolean mustVerify;

    /** Whether the view has not changed since a write that relied on it had a conflict. */
    private boolean viewIsStale;

    /** The failure that has kept the request from joining the queue, if any. */
    private @Nullable Throwable outage;

    LockRequest(
            LockManager manager,
            LockKeys keys,
            Duration ttl,
            @Nullable Bytes published,
            long timeoutNanos) {
        this.manager = manager;
        this.keys = keys;
        this.ttl = ttl;
        this.published = published;
        this.timeoutNanos = timeoutNanos;
        this.timedOut = timeoutNanos <= 0;
    }

    /** Makes the request fail instead of joining the queue again. Call it before {@link #start}. */
    void failOnOutage() {
        failsOnOutage = true;
    }

    /** Starts the request. The future completes on the loop. May be called on any thread. */
    CompletableFuture<Optional<LockHold>> start() {
        manager.loop.execute(() -> {
            if (!manager.add(this)) {
                onClientClosed();
                return;
            }
            if (!timedOut && timeoutNanos != NO_TIMEOUT) {
                timeout =
                        manager.loop.after(
                                timeoutNanos,
                                () -> {
                                    timedOut = true;
                                    advance();
                                });
            }
            advance();
        });
        return result;
    }

    /** Leaves the queue. The request may still acquire the lock. May be called on any thread. */
    void cancel() {
        manager.loop.execute(() -> {
            cancelled = true;
            advance();
        });
    }

    /** Starts the next operation, if the request needs one. */
    private void advance() {
        if (inFlight || result.isDone()) {
            return;
        }
        if (lease != null && !lease.isValid()) {
            discardLease();
            outage = new UnavailableException("the lease of the waiter has ended");
        }
        if (cancelled || (timedOut && attempted) || (failsOnOutage && outage != null)) {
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
        inFlight = true;
        manager.loop.when(
                manager.leases.borrow(ttl, keys.range()),
                borrowed -> {
                    inFlight = false;
                    lease = borrowed;
                    borrowed.onLost(() -> manager.loop.execute(this::advance));
                    if (result.isDone()) {
                        discardLease();
                    }
                    advance();
                },
                this::operationFailed);
    }

    private void join() {
        isJoining = true;
        LockQueue queue = manager.queue(keys);
        LockKeys.Waiter last = queue != null && queue.showsFront() ? queue.lastWaiter() : null;
        if (last != null && timeoutNanos >= MIN_NANOS_TO_TRUST_VIEW) {
            enqueueAfter(last.ticket());
            return;
        }

        send(
                manager.cas.scan(keys.range(), LAST_KEY),
                entries -> {
                    Bytes key = entries.isEmpty() ? null : entries.get(0).key();
                    LockKeys.Waiter waiter = key == null ? null : keys.parseWaiter(key);
                    if (waiter != null) {
                        enqueueAfter(waiter.ticket());
                    } else if (Objects.equals(key, keys.name())) {
                        enqueueAfter(0);
                    } else if (!cancelled) {
                        createHolderKey();
                    }
                });
    }

    private void createHolderKey() {
        send(
                manager.cas.put(keys.name(), 0, newValue(), attachment()),
                outcome -> {
                    if (outcome instanceof CasResult.Swapped created) {
                        isJoining = false;
                        acquired(created.version());
                    } else {
                        enqueueAfter(0);
                    }
                });
    }

    private void enqueueAfter(long ticket) {
        attempted = true;
        outage = null;
        if (cancelled || timedOut) {
            return;
        }
        Bytes key = manager.openQueue(keys).addWaiter(this, ticket, lease().id());
        // The events for the key can arrive before the response.
        waiterKey = key;
        waiterValue = newValue();
        mustVerify = false;
        viewIsStale = false;
        send(
                manager.cas.put(key, waiterValue, attachment()),
                version -> {
                    waiterVersion = version;
                    isJoining = false;
                    joiningNanos = 0;
                });
    }

    private void awaitLock(Bytes key) {
        LockQueue queue = Objects.requireNonNull(manager.queue(keys));
        VersionedValue holder = queue.holder();
        if (holder != null && published == null && holder.value().equals(waiterValue)) {
            acquired(holder.version());
        } else if (mustVerify) {
            verify(key);
        } else if (holder == null && queue.showsFront() && !viewIsStale) {
            Map.Entry<Bytes, VersionedValue> first = queue.firstWaiter(null);
            if (first != null && first.getKey().equals(key)) {
                takeFreeLock(key, first.getValue().version());
            }
        }
    }

    private void takeFreeLock(Bytes key, long version) {
        viewIsStale = true; // unless it changes, or the batch succeeds
        send(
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
        mustVerify = false;
        send(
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
        if (outage != null && !cancelled) {
            fail(
                    new UnavailableException(
                            "cannot acquire lock " + keys.name() + ": " + outage.getMessage(),
                            outage));
        } else {
            finish();
            result.complete(Optional.empty());
        }
    }

    private void acquired(long token) {
        PooledLease held = lease();
        if (!held.isValid()) {
            return; // advance() starts again
        }
        lease = null;
        LockHold hold = new LockHold(manager, keys, held, token, waiterKey);
        hold.start();
        finish();
        result.complete(Optional.of(hold));
    }

    private <T> void send(CompletableFuture<T> operation, Consumer<T> onResponse) {
        long startNanos = System.nanoTime();
        inFlight = true;
        manager.loop.when(
                operation,
                response -> {
                    inFlight = false;
                    joiningNanos += isJoining ? System.nanoTime() - startNanos : 0;
                    if (!result.isDone()) {
                        onResponse.accept(response);
                        advance();
                    }
                },
                this::operationFailed);
    }

    private void operationFailed(Throwable error) {
        inFlight = false;
        if (result.isDone()) {
            return;
        }
        boolean leaseEnded = error instanceof LeaseEndedException;
        if (!leaseEnded && !LeasePool.isTransient(error)) {
            fail(error);
            return;
        }
        if (isJoining && error instanceof UnavailableException) { // it had no effect
            unsubscribe();
        } else {
            discardLease();
        }
        if (!leaseEnded) { // an idle lease may have been revoked, which says nothing about the lock
            attempted = true;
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
        viewIsStale = false;
        mustVerify |= change.after() == null && Objects.equals(change.key(), waiterKey);
        advance();
    }

    @Override
    public void onLoaded() {
        LockQueue queue = manager.queue(keys);
        viewIsStale = false;
        mustVerify |= waiterKey != null && queue != null && !queue.contains(waiterKey);
        advance();
    }

    /** Reports the lease to which a read has found the holder's key attached. */
    void onHolderRead(LeaseId holder) {
        if (lease != null && lease.id().equals(holder)) {
            mustVerify = true;
            advance();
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
        timeout.cancel();
        retry.cancel();
        unsubscribe();
        manager.remove(this);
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
