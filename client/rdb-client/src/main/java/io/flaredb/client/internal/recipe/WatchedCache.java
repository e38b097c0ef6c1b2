package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.watcher.NonBlockingListener;
import io.flaredb.client.internal.watcher.RangeWatcher;
import io.flaredb.client.recipe.CacheListener;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link PrefixCache} with one watch and a {@link RangeMirror}. The watch's thread never
 * runs the application's code, so the entries and {@link #isCurrent} do not wait for a listener.
 * Thread-safe.
 */
final class WatchedCache implements PrefixCache, NonBlockingListener {

    private final Bytes prefix;
    private final long maxBytes;
    private final OperationRunner runner;
    private final Timer timer;

    /** Its monitor makes {@link #entries} see a reload completely or not at all. */
    private final RangeMirror mirror;

    private final CacheNotifier notifier;
    private final CompletableFuture<Watch> watch = new CompletableFuture<>();
    private final CompletableFuture<PrefixCache> loaded = new CompletableFuture<>();
    private final AtomicLong events = new AtomicLong();
    private final AtomicReference<@Nullable FlareDbException> failure = new AtomicReference<>();

    private volatile boolean synced;
    private volatile boolean connected = true;

    WatchedCache(
            Bytes prefix,
            long maxBytes,
            OperationRunner runner,
            Timer timer,
            Executor listenerThreads) {
        this.timer = timer;
        this.notifier = new CacheNotifier(prefix, listenerThreads);
        this.runner = runner;
        this.prefix = prefix;
        this.maxBytes = maxBytes;
        this.mirror = new RangeMirror(KeyRange.startingWith(prefix));
    }

    /** Starts the watch. The future completes when the initial state is loaded. */
    CompletableFuture<PrefixCache> load(AsyncWatches watches, Duration timeout) {
        watches.watch(KeyRange.startingWith(prefix), WatchOptions.DEFAULT.withInitialState(), this)
                .whenComplete((established, error) -> {
                    if (error == null) {
                        watch.complete(established);
                        requireProgress(timeout);
                    } else {
                        onError(Futures.unwrap(error));
                    }
                });
        return loaded;
    }

    /**
     * An established watch reconnects without a time limit, but the caller must not wait forever.
     */
    private void requireProgress(Duration timeout) {
        long before = events.get();
        Runnable cancel =
                timer.after(
                        timeout.toNanos(),
                        () -> {
                            if (events.get() != before && !timer.isClosed()) {
                                requireProgress(timeout);
                            } else if (!loaded.isDone()) {
                                onError(
                                        new UnavailableException(
                                                "loading the cache of prefix %s made no progress for %d ms"
                                                        .formatted(prefix, timeout.toMillis())));
                            }
                        });
        loaded.whenComplete((cache, error) -> cancel.run());
    }

    @Override
    public void onEvent(WatchEvent event) {
        events.incrementAndGet();
        List<RangeMirror.Change> changes;
        synchronized (mirror) {
            changes = mirror.apply(event);
        }
        if (mirror.sizeBytes() > maxBytes) {
            onError(
                    new RequestRejectedException(
                            "the keys with prefix %s exceed the cache's limit of %d bytes; use a longer prefix or a higher limit"
                                    .formatted(prefix, maxBytes)));
            return;
        }
        synced = mirror.isSynced();
        notifier.publish(changes);
        if (synced) {
            loaded.complete(this);
        }
    }

    @Override
    public void onError(Throwable error) {
        FlareDbException cause =
                error instanceof FlareDbException known
                        ? known
                        : new RequestRejectedException("the cache has failed: " + error, error);
        stop(cause, /* reportToListeners= */ true);
    }

    @Override
    public void onDisconnected(FlareDbException cause) {
        connected = false;
    }

    @Override
    public void onReconnected() {
        connected = true;
    }

    private void stop(FlareDbException cause, boolean reportToListeners) {
        if (failure.compareAndSet(null, cause)) {
            watch.thenAccept(Watch::close);
            loaded.completeExceptionally(cause);
            notifier.stop(cause, reportToListeners);
        }
    }

    private void checkUsable() {
        FlareDbException cause = failure.get();
        if (cause != null) {
            throw cause.withCallerStack();
        }
    }

    @Override
    public Optional<VersionedValue> get(Bytes key) {
        checkUsable();
        return Optional.ofNullable(mirror.entries().get(key));
    }

    @Override
    public NavigableMap<Bytes, VersionedValue> entries() {
        checkUsable();
        synchronized (mirror) {
            return Collections.unmodifiableNavigableMap(new TreeMap<>(mirror.entries()));
        }
    }

    @Override
    public void sync() {
        if (notifier.isInCallback()) {
            throw new InvalidRequestException(
                    "a listener cannot wait for its own cache, which waits for the listener; use syncAsync");
        }
        FutureWaiter.read(sync(runner));
    }

    @Override
    public CompletableFuture<Void> syncAsync() {
        return sync(runner.dispatching());
    }

    private CompletableFuture<Void> sync(OperationRunner on) {
        return on.start(
                "cache_sync",
                deadline -> {
                    checkUsable();
                    return watch.thenCompose(
                                    established -> ((RangeWatcher) established).sync(deadline))
                            .thenCompose(_ -> awaitListeners(deadline));
                });
    }

    private CompletableFuture<Void> awaitListeners(Deadline deadline) {
        CompletableFuture<Void> flushed = notifier.flush();
        timer.poll(
                flushed,
                deadline.remainingNanos(),
                () -> 0,
                () ->
                        flushed.completeExceptionally(
                                new UnavailableException(
                                        "the cache of prefix %s is current, but its listeners have not caught up%s"
                                                .formatted(prefix, deadline.timeoutSuffix()))));
        return flushed;
    }

    @Override
    public boolean isCurrent() {
        return synced && connected && failure.get() == null;
    }

    @Override
    public void addListener(CacheListener listener) {
        Objects.requireNonNull(listener, "listener");
        notifier.add(listener);
    }

    @Override
    public void removeListener(CacheListener listener) {
        notifier.remove(listener);
    }

    @Override
    public void close() {
        stop(new RequestRejectedException("this cache is closed"), /* reportToListeners= */ false);
    }
}
