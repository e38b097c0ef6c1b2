package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.recipe.CoordinationLoop.Delay;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A client's view of the holder and the waiters of one lock, which one watch keeps current. All of
 * the client's contenders for the lock share it. The view covers only a {@link QueueWindow}, and a
 * change visits only the contenders that it affects. Confined to the {@link CoordinationLoop}.
 */
final class LockQueue {
    /** A contender that returns within this time finds the watch still open. */
    private static final long LINGER_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private static final long HOLDER_CHECK_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** A contender that depends on the view. */
    interface Subscriber {
        /** Reports a change. A waiter that is not the first receives only those of its own key. */
        void onChange(RangeMirror.Change change);

        /** Reports that the view was loaded, so that changes may have been skipped. */
        void onLoaded();

        /** Reports that the watch has failed permanently. The subscription has ended. */
        void onFailure(Throwable error);
    }

    private final LockKeys keys;
    private final AsyncCasKv cas;
    private final AsyncWatches watches;
    private final CoordinationLoop loop;
    private final Runnable onClosed;

    /**
     * Receives each change of the view's size in bytes, and throws if the view may not grow. Null
     * except in a store, whose view drops all values, because only a holder needs them.
     */
    private final @Nullable IntConsumer memory;

    /** Has several elements until a former holder has learned of its loss. */
    private final Set<Subscriber> holders = new LinkedHashSet<>();

    private final NavigableMap<Bytes, LockRequest> waiters = new ConcurrentSkipListMap<>();
    private KeyRange window;
    private RangeMirror mirror;
    private int keysWhenLoaded;
    private long chargedBytes;
    private @Nullable CompletableFuture<Watch> watch;
    private Delay linger = Delay.none();
    private Delay retry = Delay.none();
    private Delay holderCheck = Delay.none();
    private CompletableFuture<Optional<VersionedValue>> holderRead =
            CompletableFuture.completedFuture(Optional.empty());
    private boolean choosingWindow;
    private boolean windowIsAssumed;
    private boolean everLoaded;
    private boolean closed;

    LockQueue(
            LockKeys keys,
            AsyncCasKv cas,
            AsyncWatches watches,
            CoordinationLoop loop,
            @Nullable IntConsumer memory,
            Runnable onClosed) {
        this.keys = keys;
        this.cas = cas;
        this.watches = watches;
        this.loop = loop;
        this.memory = memory;
        this.onClosed = onClosed;
        this.window = keys.range();
        this.mirror = new RangeMirror(window);
    }

    /**
     * Watches all of the lock's keys without the scan that chooses a window. If the queue turns out
     * to be long, the view chooses a window after all.
     */
    void assumeShortQueue() {
        startWatch(keys.range());
        windowIsAssumed = true;
    }

    void addHolder(Subscriber holder) {
        holders.add(holder);
        adjustWindow();
    }

    void removeHolder(Subscriber holder) {
        if (holders.remove(holder)) {
            adjustWindow();
        }
    }

    /** Subscribes a waiter, and returns its key, which follows the ticket and all local waiters. */
    Bytes addWaiter(LockRequest waiter, long afterTicket, LeaseId lease) {
        long lastLocal =
                waiters.isEmpty()
                        ? 0
                        : Objects.requireNonNull(keys.parseWaiter(waiters.lastKey())).ticket();
        Bytes key = keys.waiterKey(Math.max(afterTicket, lastLocal) + 1, lease);
        waiters.put(key, waiter);
        adjustWindow();
        scheduleHolderCheck();
        return key;
    }

    void removeWaiter(Bytes key) {
        if (waiters.remove(key) != null) {
            adjustWindow();
        }
    }

    /** Returns whether the view is loaded and covers the holder's key. */
    boolean showsFront() {
        return mirror.isSynced() && window.contains(keys.name());
    }

    /** Returns whether the view has the first waiter's value, which a handoff copies. */
    boolean allowsHandoff() {
        return showsFront() && memory == null;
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

    /** Returns null unless the view covers the whole queue. */
    LockKeys.@Nullable Waiter lastWaiter() {
        if (!window.equals(keys.range())) {
            return null;
        }
        for (Bytes key : mirror.entries().descendingKeySet()) {
            LockKeys.Waiter waiter = keys.parseWaiter(key);
            if (waiter != null) {
                return waiter;
            }
        }
        return null;
    }

    /** Moves or closes the watch if it no longer suits the local contenders. */
    private void adjustWindow() {
        if (closed) {
            return;
        }
        if (holders.isEmpty() && waiters.isEmpty()) {
            if (!window.equals(keys.range()) || isOversized()) {
                close();
            } else if (!linger.isPending()) {
                linger = loop.after(LINGER_NANOS, this::close);
            }
            return;
        }
        linger.cancel();
        Bytes anchor = holders.isEmpty() ? waiters.firstKey() : keys.name();
        if (choosingWindow || retry.isPending() || suits(anchor)) {
            return;
        }
        choosingWindow = true;
        loop.when(
                QueueWindow.choose(cas, keys, anchor, waiters.keySet()),
                chosen -> {
                    choosingWindow = false;
                    if (!closed) {
                        startWatch(chosen);
                        adjustWindow();
                    }
                },
                error -> {
                    choosingWindow = false;
                    watchFailed(mirror, error);
                });
    }

    /** A window behind the front lasts until its first waiter has left. */
    private boolean suits(Bytes anchor) {
        return watch != null
                && window.contains(anchor)
                && !isOversized()
                && (!mirror.isSynced()
                        || showsFront()
                        || (contains(window.startInclusive())
                                && !anchor.equals(window.startInclusive())));
    }

    private boolean isOversized() {
        int contenders = Math.max(1, holders.size() + waiters.size());
        // Choosing again helps only if the window has grown since it was loaded.
        return mirror.entries().size()
                > Math.max(keysWhenLoaded, contenders * QueueWindow.MAX_KEYS_PER_CONTENDER);
    }

    private void scheduleHolderCheck() {
        if (!holderCheck.isPending() && !waiters.isEmpty()) {
            holderCheck = loop.after(HOLDER_CHECK_NANOS, this::checkHolder);
        }
    }

    /** A holder with a stale view can hand the lock to a waiter that the watch does not cover. */
    private void checkHolder() {
        if (holderRead.isDone()
                && !waiters.isEmpty()
                && (!mirror.isSynced() || !window.contains(waiters.lastKey()))) {
            holderRead = cas.get(keys.name());
            loop.when(
                    holderRead,
                    holder ->
                            holder.flatMap(VersionedValue::lease)
                                    .ifPresent(lease ->
                                            List.copyOf(waiters.values())
                                                    .forEach(waiter -> waiter.onHolderRead(lease))),
                    retriedByTheNextCheck -> {});
        }
        scheduleHolderCheck();
    }

    private void startWatch(KeyRange range) {
        stopWatch();
        window = range;
        windowIsAssumed = false;
        RangeMirror target = new RangeMirror(range);
        mirror = target;
        WatchListener listener =
                new WatchListener() {
                    @Override
                    public void onEvent(WatchEvent event) {
                        if (event instanceof WatchEvent.Change change && !keys.owns(change.key())) {
                            return;
                        }
                        WatchEvent kept = memory == null ? event : withoutValue(event);
                        loop.execute(() -> apply(target, kept));
                    }

                    @Override
                    public void onError(Throwable error) {
                        loop.execute(() -> watchFailed(target, error));
                    }
                };
        watch = watches.watch(range, WatchOptions.DEFAULT.withInitialState(), listener);
        loop.when(watch, established -> {}, error -> watchFailed(target, error));
    }

    private static WatchEvent withoutValue(WatchEvent event) {
        return event instanceof WatchEvent.Put put
                ? new WatchEvent.Put(
                        put.key(), put.version(), Bytes.EMPTY, put.initial(), put.cursor())
                : event;
    }

    private void charge(long sizeBytes) {
        if (memory != null) {
            memory.accept(Math.toIntExact(sizeBytes - chargedBytes));
            chargedBytes = sizeBytes;
        }
    }

    private void apply(RangeMirror target, WatchEvent event) {
        if (closed || target != mirror) {
            return;
        }
        List<RangeMirror.Change> changes = mirror.apply(event);
        try {
            charge(mirror.retainedBytes());
        } catch (RuntimeException exhausted) {
            watchFailed(target, exhausted);
            return;
        }
        boolean loaded = event instanceof WatchEvent.Synced;
        if (loaded) {
            everLoaded = true;
            keysWhenLoaded = windowIsAssumed ? 0 : mirror.entries().size();
        }
        changes.forEach(this::notifyAffected);
        if (loaded) {
            holdersAnd(waiters.subMap(window.startInclusive(), window.endExclusive()).values())
                    .forEach(Subscriber::onLoaded);
        }
        adjustWindow();
    }

    private void notifyAffected(RangeMirror.Change change) {
        List.copyOf(holders).forEach(holder -> holder.onChange(change));
        LockRequest owner = waiters.get(change.key());
        if (owner != null) {
            owner.onChange(change);
        }
        Map.Entry<Bytes, VersionedValue> first = firstWaiter(null);
        LockRequest next = first == null ? null : waiters.get(first.getKey());
        if (next != null && next != owner) {
            next.onChange(change);
        }
    }

    private List<Subscriber> holdersAnd(Collection<LockRequest> others) {
        List<Subscriber> all = new ArrayList<>(holders);
        all.addAll(others);
        return all;
    }

    private void watchFailed(RangeMirror target, Throwable error) {
        if (closed || target != mirror) {
            return;
        }
        // A waiter keeps its place if its watch moves while the store is at its limit on watches.
        if (error instanceof UnavailableException
                || (everLoaded && ErrorClassifier.isRejectedByServer(error))) {
            stopWatch();
            mirror = new RangeMirror(window);
            retry.cancel();
            retry = loop.after(RETRY_NANOS, this::adjustWindow);
            return;
        }
        List<Subscriber> affected = holdersAnd(waiters.values());
        close();
        affected.forEach(subscriber -> subscriber.onFailure(error));
    }

    void close() {
        closed = true;
        holders.clear();
        waiters.clear();
        holderCheck.cancel();
        linger.cancel();
        retry.cancel();
        stopWatch();
        charge(0);
        onClosed.run();
    }

    private void stopWatch() {
        if (watch != null && !watch.cancel(false)) {
            watch.thenAccept(Watch::close);
        }
        watch = null;
    }
}
