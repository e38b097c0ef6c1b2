package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.watcher.InternalListener;
import io.flaredb.client.internal.watcher.RangeWatcher;
import io.flaredb.client.recipe.CacheListener;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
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
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Implements {@link PrefixCache} with one watch and a {@link RangeMirror}. Thread-safe. */
final class WatchedCache implements PrefixCache, InternalListener {
    private record Subscriber(CacheListener listener, ApplicationCode application) {}

    private final Bytes prefix;
    private final long maxBytes;
    private final OperationRunner runner;

    /** Its monitor makes {@link #entries} see a reload completely or not at all. */
    private final RangeMirror mirror;

    private final List<Subscriber> subscribers = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Watch> watch = new CompletableFuture<>();
    private final CompletableFuture<PrefixCache> loaded = new CompletableFuture<>();
    private final AtomicLong events = new AtomicLong();
    private final AtomicReference<@Nullable FlareDbException> failure = new AtomicReference<>();
    private volatile @Nullable Thread notifyingThread;
    private volatile boolean synced;
    private volatile boolean connected = true;

    WatchedCache(Bytes prefix, long maxBytes, OperationRunner runner) {
        this.runner = runner;
        this.prefix = prefix;
        this.maxBytes = maxBytes;
        this.mirror = new RangeMirror(KeyRange.startingWith(prefix));
    }

    /** Starts the watch. The future completes when the initial state is loaded. */
    CompletableFuture<PrefixCache> load(AsyncWatches watches, Timer timer, Duration timeout) {
        watches.watch(KeyRange.startingWith(prefix), WatchOptions.DEFAULT.withInitialState(), this)
                .whenComplete((established, error) -> {
                    if (error == null) {
                        watch.complete(established);
                        requireProgress(timer, timeout);
                    } else {
                        onError(Futures.unwrap(error));
                    }
                });
        return loaded;
    }

    /**
     * An established watch reconnects without a time limit, but the caller must not wait forever.
     */
    private void requireProgress(Timer timer, Duration timeout) {
        long before = events.get();
        Runnable cancel =
                timer.after(
                        timeout.toNanos(),
                        () -> {
                            if (events.get() != before && !timer.isClosed()) {
                                requireProgress(timer, timeout);
                            } else if (!loaded.isDone()) {
                                onError(
                                        new UnavailableException(
                                                "loading the cache of prefix %s made no progress for %d ms"
                                                        .formatted(prefix, timeout.toMillis())));
                            }
                        });
        loaded.whenComplete((cache, error) -> cancel.run());
    }

    /** The application can add listeners only to a loaded cache. */
    @Override
    public boolean mayBlock() {
        return loaded.isDone();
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
        for (RangeMirror.Change change : changes) {
            if (failure.get() == null) {
                notifyListeners(listener ->
                        listener.onChange(change.key(), Optional.ofNullable(change.after())));
            }
        }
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
        if (stop(cause)) {
            notifyListeners(listener -> listener.onError(cause));
        }
    }

    @Override
    public void onDisconnected(FlareDbException cause) {
        connected = false;
    }

    @Override
    public void onReconnected() {
        connected = true;
    }

    private void notifyListeners(Consumer<CacheListener> callback) {
        notifyingThread = Thread.currentThread();
        for (Subscriber each : subscribers) {
            each.application.runCallback(
                    () -> "a listener of the cache of prefix " + prefix,
                    () -> callback.accept(each.listener));
        }
        notifyingThread = null;
    }

    /** Returns false if the cache had already stopped. */
    private boolean stop(FlareDbException cause) {
        if (!failure.compareAndSet(null, cause)) {
            return false;
        }
        watch.thenAccept(Watch::close);
        loaded.completeExceptionally(cause);
        return true;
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
        if (Thread.currentThread().equals(notifyingThread)) {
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
                            established -> ((RangeWatcher) established).sync(deadline));
                });
    }

    @Override
    public boolean isCurrent() {
        return synced && connected && failure.get() == null;
    }

    @Override
    public void addListener(CacheListener listener) {
        Objects.requireNonNull(listener, "listener");
        subscribers.add(new Subscriber(listener, ApplicationCode.registered()));
    }

    @Override
    public void removeListener(CacheListener listener) {
        subscribers.stream()
                .filter(each -> each.listener.equals(listener))
                .findFirst()
                .ifPresent(subscribers::remove);
    }

    @Override
    public void close() {
        stop(new RequestRejectedException("this cache is closed"));
    }
}
