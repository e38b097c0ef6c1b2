package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.keepalive.NonBlockingCallback;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.retry.OutageBackoff;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link Registration}. It restores its lease, its watch and its key with one request at
 * a time. Thread-safe; only its {@link CoordinationLoop} changes the fields.
 */
final class KeyRegistration implements Registration, WatchListener {
    private static final System.Logger LOG = System.getLogger(KeyRegistration.class.getName());

    private static final long MIN_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /**
     * The parts of the client that registrations use.
     *
     * @param executor completes the application's futures
     */
    record Client(
            AsyncCasKv cas,
            AsyncLeaseClient leases,
            AsyncWatches watches,
            PendingReleases releases,
            Timer timer,
            Executor executor) {}

    private final Client client;
    private final CoordinationLoop loop;
    private final Bytes key;
    private final Bytes value;
    private final Duration ttl;
    private final Deadline startDeadline;
    private final CompletableFuture<Registration> started = new CompletableFuture<>();
    private final CompletableFuture<Void> stopped = new CompletableFuture<>();

    private volatile @Nullable Lease lease;
    private volatile boolean ownsKey;
    private volatile boolean closed;

    private @Nullable Watch watch;
    private boolean watchFailed;

    /** Counts the events after which the key must be read again. */
    private long changes;

    private long checkedChanges;

    /** Whether a request is in flight or waits for its retry. */
    private boolean busy;

    /** Null unless a request has failed since the registration was last complete. */
    private @Nullable Backoff backoff;

    KeyRegistration(Client client, Bytes key, Bytes value, Duration ttl, Deadline startDeadline) {
        this.startDeadline = startDeadline;
        this.client = client;
        this.loop = new CoordinationLoop(client.timer());
        this.key = key;
        this.value = value;
        this.ttl = ttl;
    }

    /** Writes the key. A failure before the future completes ends the registration. */
    CompletableFuture<Registration> start() {
        loop.execute(() -> {
            advance();
            loop.execute(this::scheduleStartTimeout);
        });
        return started;
    }

    private void advance() {
        Lease current = lease;
        if (closed) {
            release();
        } else if (busy) {
            return;
        } else if (current == null) {
            send(client.leases().grant(ttl), this::onLease);
        } else if (started.isDone() && checkedChanges != changes) {
            long seen = changes;
            send(
                    createIfAbsent(current),
                    owned -> {
                        ownsKey = owned;
                        checkedChanges = seen;
                    });
        } else if (watch == null || watchFailed) {
            watch = null;
            watchFailed = false;
            send(
                    client.watches().watch(key, WatchOptions.DEFAULT, this),
                    opened -> {
                        watch = opened;
                        changes++;
                    });
        } else if (!started.isDone()) {
            send(
                    client.cas().put(key, value, Expiry.lease(current.id())),
                    version -> {
                        ownsKey = true;
                        started.complete(this);
                    });
        } else {
            backoff = null;
        }
    }

    /** Returns whether the key is attached to the lease afterwards. */
    private CompletableFuture<Boolean> createIfAbsent(Lease owner) {
        return client.cas()
                .get(key)
                .thenCompose(found ->
                        found.isPresent()
                                ? CompletableFuture.completedFuture(
                                        found.flatMap(VersionedValue::lease)
                                                .equals(Optional.of(owner.id())))
                                : client.cas()
                                        .put(key, 0, value, Expiry.lease(owner.id()))
                                        .thenApply(CasResult.Swapped.class::isInstance));
    }

    private void onLease(Lease valid) {
        lease = valid;
        changes++;
        ownsKey = false;
        // After an outage the lease still exists, and so does the key.
        LeaseRenewer.renewThroughOutages(valid);
        valid.onLost((NonBlockingCallback) () -> loop.execute(() -> onLeaseLost(valid)));
    }

    /** Each step would otherwise get a whole timeout, and not that of the caller's view. */
    private void scheduleStartTimeout() {
        CoordinationLoop.Delay timeout =
                loop.after(startDeadline.remainingNanos(), this::onStartTimeout);
        started.whenComplete((registration, error) -> timeout.cancel());
    }

    private void onStartTimeout() {
        String step =
                lease == null
                        ? "its lease was not granted"
                        : watch == null
                                ? "its watch was not established"
                                : "its write was not acknowledged";
        onFailure(
                new UnavailableException(
                        "cannot register key "
                                + key
                                + ": "
                                + step
                                + startDeadline.timeoutSuffix()));
    }

    private void onLeaseLost(Lease lost) {
        if (!closed && lost.equals(lease)) {
            lease = null;
            advance();
        }
    }

    private <T> void send(CompletableFuture<T> request, Consumer<T> onSuccess) {
        busy = true;
        loop.when(
                request,
                result -> {
                    onSuccess.accept(result);
                    resume();
                },
                this::onFailure);
    }

    private void resume() {
        busy = false;
        advance();
    }

    private void onFailure(Throwable error) {
        ownsKey = false;
        changes++;
        if (closed) {
            return;
        }
        if (!started.isDone()) {
            closed = true;
            client.releases().add(stopped);
            release();
            started.completeExceptionally(
                    error instanceof OutcomeUnknownException || error instanceof LeaseEndedException
                            ? new UnavailableException(
                                    "cannot register key "
                                            + key
                                            + ": "
                                            + (error instanceof OutcomeUnknownException unknown
                                                    ? unknown.reason()
                                                    : error.getMessage()))
                            : error);
            return;
        }
        Lease current = lease;
        if (error instanceof LeaseEndedException && current != null) {
            current.abandon();
            lease = null;
        }
        boolean isFirstFailure = backoff == null;
        if (backoff == null) {
            backoff = new Backoff(MIN_BACKOFF_NANOS, OutageBackoff.MAX_NANOS);
        }
        loop.after(
                backoff.nextDelayNanos(),
                () -> {
                    if (isFirstFailure) { // not logged earlier, because the client may have been
                        // closing
                        LOG.log(
                                System.Logger.Level.WARNING,
                                "retrying the registration of key "
                                        + key
                                        + ": "
                                        + error.getMessage());
                    }
                    resume();
                });
    }

    /** Runs again if a lease or a watch arrives after the registration was closed. */
    private void release() {
        if (watch != null) {
            watch.close();
        }
        Lease current = lease;
        if (current == null) {
            stopped.complete(null);
        } else {
            current.abandon();
            client.leases()
                    .revoke(current.id(), new KeyRange(key, key.next()))
                    .whenComplete((done, error) -> stopped.complete(null));
        }
    }

    @Override
    public void onEvent(WatchEvent event) {
        loop.execute(() -> {
            changes++;
            advance();
        });
    }

    @Override
    public void onError(Throwable error) {
        loop.execute(() -> {
            watchFailed = true;
            advance();
        });
    }

    @Override
    public boolean isRegistered() {
        Lease current = lease;
        return !closed && ownsKey && current != null && current.isValid();
    }

    private CompletableFuture<Void> stop() {
        client.releases().add(stopped);
        loop.execute(() -> {
            if (!closed) {
                closed = true;
                release();
            }
        });
        return loop.awaitAtMost(stopped, Duration.ofNanos(startDeadline.timeoutNanos()));
    }

    @Override
    public CompletableFuture<Void> closeAsync() {
        return ApplicationCode.continuation().completeOn(client.executor(), stop());
    }

    @Override
    public void close() {
        Futures.awaitUnlessInterrupted(stop());
    }
}
