package io.flaredb.client.coordination;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.coordination.CoordinationLoop.Delay;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A client's view of the holder and the waiters of one lock, which one watch keeps current. All of
 * the client's contenders for the lock share it. Confined to the {@link CoordinationLoop}.
 */
final class LockQueue {
    /** A contender that returns within this time finds the watch still open. */
    private static final long LINGER_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    /** A contender that depends on the view. */
    interface Subscriber {
        /** Reports a change of the holder's key or of a waiter key. */
        void onChange(RangeMirror.Change change);

        /** Reports that the view was loaded, so that changes may have been skipped. */
        void onLoaded();

        /** Reports that the watch has failed permanently. The subscription has ended. */
        void onFailure(Throwable error);
    }

    private final LockKeys keys;
    private final AsyncWatches watches;
    private final CoordinationLoop loop;
    private final Runnable onClosed;
    private final Set<Subscriber> subscribers = new LinkedHashSet<>();
    private RangeMirror mirror;
    private @Nullable CompletableFuture<Watch> watch;
    private Delay linger = Delay.none();
    private Delay retry = Delay.none();
    private boolean closed;

    LockQueue(LockKeys keys, AsyncWatches watches, CoordinationLoop loop, Runnable onClosed) {
        this.keys = keys;
        this.watches = watches;
        this.loop = loop;
        this.onClosed = onClosed;
        this.mirror = new RangeMirror(keys.range());
    }

    void subscribe(Subscriber subscriber) {
        subscribers.add(subscriber);
        linger.cancel();
        if (watch == null) {
            startWatch();
        }
    }

    void unsubscribe(Subscriber subscriber) {
        if (subscribers.remove(subscriber) && subscribers.isEmpty()) {
            linger = loop.after(LINGER_NANOS, this::close);
        }
    }

    boolean isSynced() {
        return mirror.isSynced();
    }

    @Nullable VersionedValue holder() {
        return mirror.entries().get(keys.name());
    }

    boolean contains(Bytes key) {
        return mirror.entries().containsKey(key);
    }

    /** Returns the entry of the first waiter, not counting the given key. */
    Map.@Nullable Entry<Bytes, VersionedValue> firstWaiter(@Nullable Bytes except) {
        for (Map.Entry<Bytes, VersionedValue> entry : mirror.entries().entrySet()) {
            if (!Objects.equals(entry.getKey(), except)
                    && keys.parseWaiter(entry.getKey()) != null) {
                return entry;
            }
        }
        return null;
    }

    LockKeys.@Nullable Waiter lastWaiter() {
        for (Bytes key : mirror.entries().descendingKeySet()) {
            LockKeys.Waiter waiter = keys.parseWaiter(key);
            if (waiter != null) {
                return waiter;
            }
        }
        return null;
    }

    private void startWatch() {
        RangeMirror target = new RangeMirror(keys.range());
        mirror = target;
        WatchListener listener =
                new WatchListener() {
                    @Override
                    public void onEvent(WatchEvent event) {
                        loop.execute(() -> apply(target, event));
                    }

                    @Override
                    public void onError(Throwable error) {
                        loop.execute(() -> watchFailed(target, error));
                    }
                };
        watch = watches.watch(keys.range(), WatchOptions.DEFAULT.withInitialState(), listener);
        loop.when(watch, established -> {}, error -> watchFailed(target, error));
    }

    private void apply(RangeMirror target, WatchEvent event) {
        if (closed || target != mirror) {
            return;
        }
        for (RangeMirror.Change change : mirror.apply(event)) {
            List.copyOf(subscribers).forEach(subscriber -> subscriber.onChange(change));
        }
        if (event instanceof WatchEvent.Synced) {
            List.copyOf(subscribers).forEach(Subscriber::onLoaded);
        }
    }

    private void watchFailed(RangeMirror target, Throwable error) {
        if (closed || target != mirror) {
            return;
        }
        if (error instanceof UnavailableException) {
            mirror = new RangeMirror(keys.range());
            retry = loop.after(RETRY_NANOS, this::startWatch);
            return;
        }
        List<Subscriber> affected = List.copyOf(subscribers);
        close();
        affected.forEach(subscriber -> subscriber.onFailure(error));
    }

    void close() {
        closed = true;
        subscribers.clear();
        linger.cancel();
        retry.cancel();
        if (watch != null && !watch.cancel(false)) {
            watch.thenAccept(Watch::close);
        }
        onClosed.run();
    }
}
