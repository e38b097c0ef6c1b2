package io.flaredb.client.internal.recipe;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.recipe.CoordinationLoop.Delay;
import io.flaredb.client.internal.recipe.LeasePool.PooledLease;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A lock that this client holds: detects its loss, and releases it or hands it to the first waiter.
 * The methods of {@link Leadership} are thread-safe. The others are confined to the {@link
 * CoordinationLoop}.
 */
public final class LockHold implements Leadership, LockManager.Contender {
    /** An uncontended lock that is released within this time needs no watch. */
    private static final long WATCH_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final LockManager manager;
    private final LockKeys keys;
    private final PooledLease lease;
    private final Lease confirmation;

    /** The key with which the holder waited. The view may still contain it. */
    private final @Nullable Bytes formerWaiterKey;

    /** The timeout of the client or view that has acquired the lock. */
    private final Duration callTimeout;

    private final CompletableFuture<Void> lost = new CompletableFuture<>();
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    private volatile long token;
    private volatile boolean closing;

    /** The highest version of the holder's key that is known to be deleted or overwritten. */
    private long endedVersion;

    private boolean proclaiming;
    private boolean releaseStarted;
    private Delay nextWatch = Delay.none();

    LockHold(
            LockManager manager,
            LockKeys keys,
            PooledLease lease,
            long token,
            @Nullable Bytes formerWaiterKey,
            Duration callTimeout) {
        this.manager = manager;
        this.keys = keys;
        this.lease = lease;
        this.token = token;
        this.formerWaiterKey = formerWaiterKey;
        this.callTimeout = callTimeout;
        this.confirmation = manager.confirmer.start(this, lease.id(), lease.ttl());
    }

    void start() {
        manager.add(this);
        lease.onLost(this::markLost);
        confirmation.onLost(this::markLost);
        LockQueue queue = manager.queue(keys);
        if (queue != null) {
            queue.addHolder(this);
        }
        if (queue == null || !viewShowsToken(queue)) {
            nextWatch = manager.loop.after(WATCH_DELAY_NANOS, this::startWatching);
        }
        if (!lease.isValid()) {
            markLost();
        }
    }

    private boolean viewShowsToken(LockQueue queue) {
        VersionedValue holder = queue.holder();
        return holder != null && holder.version() == token;
    }

    private void startWatching() {
        boolean wasUncontended = formerWaiterKey == null && manager.queue(keys) == null;
        if (wasUncontended && !closing && !lost.isDone()) {
            manager.openQueue(keys).assumeShortQueue();
        }
        watch();
    }

    /** Subscribes to the view, and reads the key if the view does not show this holder. */
    private void watch() {
        if (closing || lost.isDone()) {
            return;
        }
        LockQueue queue = manager.openQueue(keys);
        queue.addHolder(this);
        if (queue.showsFront() && !viewShowsToken(queue)) {
            manager.loop.when(readKey(), confirmed -> {}, error -> watchAgainLater());
        }
    }

    /**
     * Returns whether the key is still attached to the holder's lease. May be called on any thread.
     */
    CompletableFuture<Boolean> readKey() {
        long expected = token;
        return manager.cas
                .getVersion(keys.name())
                .thenApply(holder -> {
                    if (holder.isEmpty() || holder.get().version() != expected) {
                        manager.loop.execute(() -> versionEnded(expected));
                    }
                    return holder.flatMap(VersionedValue::lease).equals(Optional.of(lease.id()));
                });
    }

    private void watchAgainLater() {
        nextWatch.cancel();
        nextWatch = manager.loop.after(RETRY_NANOS, this::watch);
    }

    @Override
    public void onChange(RangeMirror.Change change) {
        if (!change.key().equals(keys.name())) {
            return;
        }
        if (change.after() != null) {
            versionEnded(change.after().version() - 1);
        } else if (change.before() != null) {
            versionEnded(change.before().version());
        }
    }

    @Override
    public void onLoaded() {
        watch();
    }

    /** Reads can confirm the lock without a watch, for example at a store's limit on watches. */
    @Override
    public void onFailure(Throwable error) {
        readKey();
        watchAgainLater();
    }

    @Override
    public void onClientClosed() {
        markLost();
    }

    private void versionEnded(long version) {
        if (Long.compareUnsigned(version, endedVersion) > 0) {
            endedVersion = version;
        }
        if (!proclaiming && Long.compareUnsigned(endedVersion, token) >= 0) {
            markLost();
        }
    }

    /**
     * Does not revoke the lease, because the application may still be stopping its work. May be
     * called on any thread, so that a busy loop cannot delay the callbacks.
     */
    private void markLost() {
        if (!closing && lost.complete(null)) {
            lease.stopRenewing();
            manager.loop.execute(this::stopWatching);
        }
    }

    private void stopWatching() {
        confirmation.close();
        nextWatch.cancel();
        manager.remove(this);
        LockQueue queue = manager.queue(keys);
        if (queue != null) {
            queue.removeHolder(this);
        }
    }

    @Override
    public long token() {
        return token;
    }

    @Override
    public CasOperation guard() {
        return CasOperation.check(keys.name(), token);
    }

    @Override
    public boolean isHeld() {
        return !closing && !lost.isDone() && lease.isValid() && confirmation.isValid();
    }

    @Override
    public Duration remaining() {
        return isHeld()
                ? Comparators.min(lease.remaining(), confirmation.remaining())
                : Duration.ZERO;
    }

    @Override
    public void onLost(Runnable callback) {
        Objects.requireNonNull(callback, "callback");
        Runnable guarded =
                ApplicationCode.callback(
                        () -> "the loss callback of lock " + keys.name(), callback);
        lost.thenRun(() -> Futures.dispatch(manager.lossCallbacks, guarded));
    }

    @Override
    public void close() {
        release().join();
    }

    @Override
    public CompletableFuture<Void> closeAsync() {
        return ApplicationCode.continuation().completeOn(manager.executor, release());
    }

    /**
     * Starts the release. The future completes after it, or after the call timeout. May be called
     * on any thread.
     */
    CompletableFuture<Void> release() {
        if (!isHeld()) { // the timer that reports the loss may be late
            markLost();
        }
        closing = true;
        manager.releases.add(released);
        manager.loop.execute(this::startRelease);
        return manager.loop.awaitAtMost(released, callTimeout);
    }

    /** Stops keeping the lock without releasing it, and returns its lease. */
    PooledLease detach() {
        closing = true;
        lease.stopRenewing();
        stopWatching();
        return lease;
    }

    /** Like {@link #detach}, for a holder in another process, which renews the lease itself. */
    public LeaseId handOver() {
        return detach().id();
    }

    private void startRelease() {
        if (releaseStarted || proclaiming) {
            return;
        }
        releaseStarted = true;
        LockQueue queue = manager.queue(keys);
        Map.Entry<Bytes, VersionedValue> next =
                queue != null && queue.allowsHandoff() ? queue.firstWaiter(formerWaiterKey) : null;
        stopWatching();
        if (lost.isDone() || !lease.isValid()) {
            releaseEnded(false);
        } else if (next == null) {
            deleteKey();
        } else {
            handOver(next.getKey(), next.getValue());
        }
    }

    /** Attaches the holder's key to the waiter's lease, which saves the waiter a write. */
    private void handOver(Bytes waiterKey, VersionedValue waiter) {
        Expiry waiterLease =
                Expiry.lease(Objects.requireNonNull(keys.parseWaiter(waiterKey)).lease());
        manager.loop.when(
                manager.cas.batch(
                        List.of(
                                CasOperation.swap(keys.name(), token, waiter.value(), waiterLease),
                                CasOperation.delete(waiterKey, waiter.version()))),
                outcome -> {
                    if (outcome instanceof CasBatchResult.Swapped) {
                        releaseEnded(true);
                    } else {
                        deleteKey();
                    }
                },
                error -> {
                    if (LeasePool.isTransient(error)) {
                        releaseEnded(false);
                    } else { // for example, the waiter's lease has ended or the disk is full
                        deleteKey();
                    }
                });
    }

    private void deleteKey() {
        manager.loop.when(
                manager.cas.delete(keys.name(), token),
                outcome -> releaseEnded(outcome instanceof CasResult.Swapped),
                error -> releaseEnded(false));
    }

    private void releaseEnded(boolean leaseHasNoKeys) {
        if (leaseHasNoKeys) {
            manager.leases.giveBack(lease);
        } else {
            manager.leases.discard(lease);
        }
        released.complete(null);
    }

    @Override
    public boolean proclaim(Bytes value) {
        return FutureWaiter.change(publish(value));
    }

    @Override
    public CompletableFuture<Boolean> proclaimAsync(Bytes value) {
        return ApplicationCode.continuation().completeOn(manager.executor, publish(value));
    }

    private CompletableFuture<Boolean> publish(Bytes value) {
        CompletableFuture<Boolean> result = new CompletableFuture<>();
        manager.loop.execute(() -> {
            if (!isHeld()) {
                result.complete(false);
            } else if (proclaiming) {
                result.completeExceptionally(
                        new UnavailableException(
                                "another proclaim is in flight; retry after it has completed"));
            } else {
                writeValue(value, result);
            }
        });
        return result;
    }

    /**
     * The call timeout ends only the caller's wait. The write continues, because the leadership is
     * lost if the write ends without a response.
     */
    private void writeValue(Bytes value, CompletableFuture<Boolean> result) {
        proclaiming = true;
        CompletableFuture<CasResult> write =
                manager.cas
                        .withMinTimeout(callTimeout)
                        .put(keys.name(), token, value, Expiry.lease(lease.id()));
        // Completes after the token was updated, unlike the write itself.
        CompletableFuture<CasResult> ended = new CompletableFuture<>();
        Delay timeout =
                manager.loop.after(
                        callTimeout.toNanos(),
                        () -> result.completeExceptionally(stillInFlight(ended)));
        manager.loop.when(
                write,
                outcome -> {
                    timeout.cancel();
                    if (outcome instanceof CasResult.Swapped swapped) {
                        token = swapped.version();
                    }
                    proclaimEnded(outcome instanceof CasResult.Swapped);
                    ended.complete(outcome);
                    result.complete(outcome instanceof CasResult.Swapped);
                },
                error -> {
                    timeout.cancel();
                    boolean leaseEnded = error instanceof LeaseEndedException;
                    proclaimEnded(!leaseEnded && !(error instanceof OutcomeUnknownException));
                    ended.completeExceptionally(error);
                    if (leaseEnded) {
                        result.complete(false);
                    } else {
                        result.completeExceptionally(error);
                    }
                });
    }

    private OutcomeUnknownException stillInFlight(CompletableFuture<CasResult> write) {
        return new OutcomeUnknownException(
                        "the proclaim in election %s has no response after %d ms; it may still be applied"
                                .formatted(keys.name(), callTimeout.toMillis()),
                        null,
                        () -> outcomeOf(write))
                .withExecutor(manager.executor);
    }

    private CompletableFuture<WriteOutcome> outcomeOf(CompletableFuture<CasResult> write) {
        return write.<WriteOutcome>thenApply(WriteOutcome.Swap::new)
                .exceptionallyCompose(error ->
                        Futures.unwrap(error) instanceof OutcomeUnknownException unknown
                                ? unknown.resolveAsync(Runnable::run)
                                : CompletableFuture.completedFuture(new WriteOutcome.NotApplied()));
    }

    private void proclaimEnded(boolean tokenIsCurrent) {
        proclaiming = false;
        versionEnded(tokenIsCurrent ? endedVersion : token);
        if (closing) {
            startRelease();
        }
    }
}
