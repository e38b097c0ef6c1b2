package io.flaredb.server.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.server.history.ChangeHistory;
import io.flaredb.server.history.HistoryEvent;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The watchers of one region during one {@link LeaderTenure}. It follows the region's history and
 * notifies only the watchers whose range contains a changed key. Confined to the dispatcher's
 * thread.
 */
final class RegionWatchers {
    static final int READ_BATCH = 1_024;

    private record Waiter(HistoryPosition position, Runnable action) {}

    private final LeaderTenure tenure;
    private final ChangeHistory history;
    private final Set<Watcher> watchers = new LinkedHashSet<>();
    private final RangeIndex<Watcher> index = new RangeIndex<>();
    private final List<Waiter> waiters = new ArrayList<>();
    private IdentityHashMap<HistoryEvent, RegionEvent> encoded = new IdentityHashMap<>();
    private long versionBase;
    private HistoryPosition dispatched;

    RegionWatchers(LeaderTenure tenure) {
        this.tenure = tenure;
        this.history = tenure.peer().history();
        ChangeHistory.Head head = history.head();
        if (head.epochVersion() != tenure.epochVersion()) {
            throw tenure.endedError();
        }
        this.versionBase = head.versionBase();
        this.dispatched = head.position();
    }

    RegionPeer peer() {
        return tenure.peer();
    }

    LeaderTenure tenure() {
        return tenure;
    }

    long versionBase() {
        return versionBase;
    }

    /** Returns the position up to which the watchers have been notified of their changes. */
    HistoryPosition dispatched() {
        return dispatched;
    }

    boolean isEmpty() {
        return watchers.isEmpty();
    }

    void add(Watcher watcher) {
        watchers.add(watcher);
        index.add(watcher.range(), watcher);
    }

    void remove(Watcher watcher) {
        watchers.remove(watcher);
        index.remove(watcher.range(), watcher);
    }

    /** Notifies the watchers of all changes that the replica has applied. */
    void dispatch() {
        ChangeHistory.Head head = history.head();
        if (head.epochVersion() != tenure.epochVersion()) {
            return; // a later position would claim that the keys that have left did not change
        }
        if (head.versionBase() != versionBase) {
            watchers.forEach(Watcher::onHistoryLost);
            versionBase = head.versionBase();
            dispatched = head.position();
        }
        while (dispatched.isBefore(head.position())) {
            List<HistoryEvent> events = read(dispatched, head.position());
            if (events == null) {
                watchers.forEach(watcher -> watcher.onUnknownChanges(head.position()));
                dispatched = head.position();
            } else {
                events.forEach(this::notifyWatchers);
                dispatched =
                        events.size() < READ_BATCH ? head.position() : events.getLast().after();
            }
        }
        waiters.removeIf(waiter -> {
            boolean due = !dispatched.isBefore(waiter.position());
            if (due) {
                waiter.action().run();
            }
            return due;
        });
    }

    /** Runs an action as soon as the changes before a position have been dispatched. */
    void whenDispatched(HistoryPosition position, Runnable action) {
        waiters.add(new Waiter(position, action));
        dispatch();
    }

    private void notifyWatchers(HistoryEvent event) {
        HistoryPosition before = event.before();
        HistoryPosition after = event.after();
        Bytes key = event.key();
        if (key == null) {
            watchers.forEach(watcher -> watcher.onChange(event, before, after));
        } else {
            index.forEachContaining(key, watcher -> watcher.onChange(event, before, after));
        }
    }

    /**
     * Returns the first events between two positions, or null if they are not cached. An empty list
     * means that there are none.
     */
    @Nullable List<HistoryEvent> read(HistoryPosition from, HistoryPosition until) {
        return history.readCached(from, until, READ_BATCH);
    }

    /** Returns the message of an event. Watchers that read the event together share it. */
    RegionEvent encode(HistoryEvent event) {
        if (encoded.size() == 4 * READ_BATCH) {
            clearEncoded();
        }
        return encoded.computeIfAbsent(event, WatchMessages::event);
    }

    /** Drops the shared messages, which would keep evicted values in memory. */
    void clearEncoded() {
        if (!encoded.isEmpty()) {
            encoded = new IdentityHashMap<>();
        }
    }
}
