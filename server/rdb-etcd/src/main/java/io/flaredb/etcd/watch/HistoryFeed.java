package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.watch.RangeIndex;
import io.flaredb.server.watch.SharedPage;
import java.util.LinkedHashSet;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;

/**
 * Follows the history of a key space with long polls while the node has watchers. It marks the
 * watchers of each event, and caches the newest events for them.
 */
final class HistoryFeed {

    private final HistoryClient client;
    private final EtcdWatchLimits limits;
    private final Runnable onAdvance;
    private final Set<EtcdWatcher> watchers = new LinkedHashSet<>();
    private final RangeIndex<EtcdWatcher> index = new RangeIndex<>();
    private final NavigableMap<ChangePosition, SharedPage.Item<ChangePosition, Event>> cache =
            new TreeMap<>();

    /** The cache has every event from this position to {@link #end}. */
    private ChangePosition cacheStart = ChangePosition.startOf(0);

    /** The cached events have their previous values from this position on. */
    private ChangePosition previousStart = cacheStart;

    private ChangePosition end = cacheStart;
    private final MemoryBudget.Reservation cacheMemory;
    private long versionBase;
    private long readableRevision;
    private int watchersOfPrevious;
    private boolean polling;
    private volatile int watcherCount;

    HistoryFeed(HistoryClient client, EtcdWatchLimits limits, Runnable onAdvance) {
        this.client = client;
        this.limits = limits;
        this.cacheMemory = limits.eventCaches().newReservation("");
        this.onAdvance = onAdvance;
    }

    /** Returns the last revision whose events have all been marked. */
    long revision() {
        return end.revision() - 1;
    }

    /** Returns the first revision that was not compacted when the last page was read. */
    long readableRevision() {
        return readableRevision;
    }

    /** Returns whether the feed is running and has not reached a revision yet. */
    boolean isBehind(long revision) {
        return polling && revision() < revision;
    }

    /** Any thread may call it. */
    int watcherCount() {
        return watcherCount;
    }

    /** Adds a watcher. A stopped feed starts after the state's last complete revision. */
    void add(EtcdWatcher watcher, KeySpaceState state) {
        watchers.add(watcher);
        watcherCount = watchers.size();
        index.add(watcher.range(), watcher);
        watchersOfPrevious += watcher.wantsPrevious() ? 1 : 0;
        if (!polling) {
            polling = true;
            versionBase = state.getVersionBase();
            restartAt(ChangePosition.after(PendingRevision.lastCompleteRevision(state)));
            poll(0);
        }
        watcher.markPending(watcher.next(), end);
    }

    void remove(EtcdWatcher watcher) {
        watchers.remove(watcher);
        watcherCount = watchers.size();
        index.remove(watcher.range(), watcher);
        watchersOfPrevious -= watcher.wantsPrevious() ? 1 : 0;
        if (watchers.isEmpty()) {
            restartAt(
                    end); // frees the cache, also if the dispatcher closes before the poll returns
        }
    }

    private void restartAt(ChangePosition position) {
        cache.clear();
        cacheMemory.close();
        cacheStart = position;
        previousStart = position;
        end = position;
    }

    private void poll(long waitAtIndex) {
        if (watchers.isEmpty()) {
            polling = false;
            restartAt(end);
            onAdvance.run();
            return;
        }
        // Within a large revision, the values of deleted keys would delay all watchers of the node.
        boolean withPrevious = watchersOfPrevious > 0 && end.ordinal() == 0;
        client.page(
                HistoryRequest.newBuilder()
                        .setFromRevision(end.revision())
                        .setFromOrdinal(end.ordinal())
                        .setUntilRevision(Long.MAX_VALUE)
                        .setPrevKv(withPrevious)
                        .setMaxBytes(limits.pageBytes())
                        .setVersionBase(versionBase)
                        .setWaitAtIndex(waitAtIndex)
                        .build(),
                page -> onPage(page, withPrevious),
                () -> poll(0));
    }

    private void onPage(HistoryPage page, boolean withPrevious) {
        ChangePosition next = EventSlice.nextOf(page);
        versionBase = page.getVersionBase();
        readableRevision = page.getReadableRevision();
        if (page.getCompacted()) { // each watcher's own read of the gap cancels it
            watchers.forEach(watcher -> watcher.markPending(end, next));
            restartAt(next);
        }
        evict(); // also without events, so that an idle key space yields to busy ones
        EventSlice.itemsOf(page).forEach(this::append);
        end = next;
        if (!withPrevious) {
            previousStart = next;
        }
        onAdvance.run();
        poll(page.getCompleteIndex());
    }

    private void append(SharedPage.Item<ChangePosition, Event> cached) {
        evict();
        ChangePosition position = cached.position();
        cache.put(position, cached);
        cacheMemory.add(EventSlice.memoryOfItem(cached));
        ChangePosition following = position.next();
        index.forEachContaining(
                Objects.requireNonNull(cached.key()),
                watcher -> {
                    if (watcher.passesFilters(cached.event())) {
                        watcher.markPending(position, following);
                    }
                });
    }

    /** A cache keeps at most as much as the budget has free, which leaves room for other caches. */
    private void evict() {
        MemoryBudget budget = limits.eventCaches();
        while (!cache.isEmpty()
                && cacheMemory.sizeBytes() > budget.maxBytes() - budget.usedBytes()) {
            var oldest = cache.pollFirstEntry();
            cacheMemory.release(EventSlice.memoryOfItem(oldest.getValue()));
            cacheStart = oldest.getKey().next();
        }
    }

    /** Returns whether the cache has a watcher's pending events. */
    boolean hasCached(EtcdWatcher watcher) {
        return !watcher.next().isBefore(cacheStart)
                && !(watcher.wantsPrevious() && watcher.next().isBefore(previousStart));
    }

    /** Returns a watcher's next events from the cache, up to the one that reaches a size. */
    EventSlice readCached(EtcdWatcher watcher, int maxBytes) {
        return watcher.slice(
                cache.subMap(watcher.next(), watcher.until()).values(), watcher.until(), maxBytes);
    }
}
