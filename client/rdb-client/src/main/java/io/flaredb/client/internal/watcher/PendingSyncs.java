package io.flaredb.client.internal.watcher;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentNavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** The calls of {@link RangeWatcher#sync} that have not completed, numbered from 1. Thread-safe. */
final class PendingSyncs {
    private final ConcurrentNavigableMap<Long, CompletableFuture<Void>> pending =
            new ConcurrentSkipListMap<>();
    private final AtomicLong lastAdded = new AtomicLong();
    private long lastStarted; // only the watch's loop uses it

    synchronized CompletableFuture<Void> add() {
        CompletableFuture<Void> synced = new CompletableFuture<>();
        long number = lastAdded.get() + 1;
        pending.put(number, synced); // the loop must not see the number before the future
        lastAdded.set(number);
        synced.whenComplete((_, _) -> pending.remove(number));
        return synced;
    }

    /** Marks all syncs as started. Returns whether any of them is new. */
    boolean startNew() {
        long previous = lastStarted;
        lastStarted = lastAdded.get();
        return previous < lastStarted;
    }

    long lastStarted() {
        return lastStarted;
    }

    boolean hasPending(long upToNumber) {
        return !pending.headMap(upToNumber, true).isEmpty();
    }

    void finish(long upToNumber) {
        pending.headMap(upToNumber, true).values().forEach(each -> each.complete(null));
    }

    void failAll(Supplier<RuntimeException> failure) {
        pending.values().forEach(each -> each.completeExceptionally(failure.get()));
    }
}
