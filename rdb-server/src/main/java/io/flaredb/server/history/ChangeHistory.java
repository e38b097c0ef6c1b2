package io.flaredb.server.history;

import io.flaredb.kv.apply.ApplyObserver;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.meta.ApplyState;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The most recent changes that one replica of a watched region has applied, without gaps. The apply
 * thread appends to it and never waits for a reader to consume anything. Thread-safe.
 */
public final class ChangeHistory implements ApplyObserver {
    private static final int MIN_CAPACITY = 16;

    /**
     * The positions from which a history can be read.
     *
     * @param versionBase the region's version base. Positions of another base may belong to a log
     *     that a recovery has replaced
     * @param start the earliest position
     * @param end the position after the last applied log entry
     */
    public record Window(long versionBase, HistoryPosition start, HistoryPosition end) {}

    private final HistoryBudget budget;
    private volatile Runnable listener = () -> {};
    private volatile boolean recording; // written under the lock
    private volatile long sizeBytes; // written under the lock

    // Guarded by this. The length of the ring is a power of two.
    private HistoryEvent[] ring = new HistoryEvent[MIN_CAPACITY];
    private int head;
    private int count;
    private int newestBatchCount;
    private long versionBase;
    private HistoryPosition start = HistoryPosition.afterEntry(0);
    private HistoryPosition end = start;

    /** Creates a history that is not recording. */
    public ChangeHistory(HistoryBudget budget) {
        this.budget = budget;
    }

    /** Returns whether the replica has applied the entry that marks the region as watched. */
    public boolean isRecording() {
        return recording;
    }

    /**
     * Sets the only listener, which runs on the apply thread after the window has changed. It must
     * not block.
     */
    public void setListener(Runnable listener) {
        this.listener = listener;
    }

    /** Discards all events and continues from a state that was not reached through the log. */
    public void restartAt(ApplyState state) {
        clear(state);
        listener.run();
    }

    private synchronized void clear(ApplyState state) {
        close();
        versionBase = state.versionBase();
        end = HistoryPosition.afterEntry(state.appliedIndex());
        start = end;
        recording = state.isWatched();
        if (recording) {
            budget.register(this);
        }
    }

    /** Releases the memory of a replica that has stopped. */
    public synchronized void close() {
        budget.unregister(this);
        resize(-sizeBytes);
        ring = new HistoryEvent[MIN_CAPACITY];
        head = 0;
        count = 0;
        start = end;
    }

    @Override
    public void onApplied(ApplyState state, List<KvChange> changes) {
        append(state, changes);
        listener.run();
        if (!changes.isEmpty()) {
            budget.enforce(this);
        }
    }

    private synchronized void append(ApplyState state, List<KvChange> changes) {
        if (!recording || state.versionBase() != versionBase) {
            clear(state);
            return;
        }
        if (count + changes.size() > ring.length) {
            reallocate(count + changes.size());
        }
        long addedBytes = 0;
        int ordinal = 0;
        for (int i = 0; i < changes.size(); i++) {
            KvChange change = changes.get(i);
            boolean last =
                    i + 1 == changes.size() || changes.get(i + 1).logIndex() != change.logIndex();
            HistoryEvent event = new HistoryEvent(change, ordinal, last);
            ring[slot(count++)] = event;
            addedBytes += event.sizeBytes();
            ordinal = last ? 0 : ordinal + 1;
        }
        resize(addedBytes);
        newestBatchCount = changes.size();
        end = HistoryPosition.afterEntry(state.appliedIndex());
    }

    public synchronized Window window() {
        return new Window(versionBase, start, end);
    }

    /**
     * Returns the first events between two positions, in order.
     *
     * @param limit the maximum number of events
     * @return null if the history no longer reaches back to {@code from}
     */
    public synchronized @Nullable List<HistoryEvent> read(
            HistoryPosition from, HistoryPosition until, int limit) {
        if (from.isBefore(start)) {
            return null;
        }
        int first = countBefore(from);
        int size = Math.clamp(countBefore(until) - first, 0, limit);
        List<HistoryEvent> events = new ArrayList<>(size);
        for (int i = 0; i < size; i++) {
            events.add(ring[slot(first + i)]);
        }
        return events;
    }

    private int countBefore(HistoryPosition position) {
        int low = 0;
        int high = count;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (ring[slot(middle)].before().isBefore(position)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    long sizeBytes() {
        return sizeBytes;
    }

    /** Evicts at least {@code bytes} of the oldest events if possible. Returns false for none. */
    @SuppressWarnings("NullAway") // a slot outside the ring's content is never read
    synchronized boolean evict(long bytes, boolean keepNewestBatch) {
        int keep = keepNewestBatch ? newestBatchCount : 0;
        long freedBytes = 0;
        while (freedBytes < bytes && count > keep) {
            HistoryEvent oldest = ring[head];
            ring[head] = null;
            head = slot(1);
            count--;
            start = oldest.after();
            freedBytes += oldest.sizeBytes();
        }
        resize(-freedBytes);
        if (ring.length > MIN_CAPACITY && count < ring.length / 8) {
            reallocate(count);
        }
        return freedBytes > 0;
    }

    private synchronized void resize(long deltaBytes) {
        sizeBytes += deltaBytes;
        budget.add(deltaBytes);
    }

    private void reallocate(int minCapacity) {
        var replacement =
                new HistoryEvent[Math.max(MIN_CAPACITY, Integer.highestOneBit(minCapacity) * 2)];
        for (int i = 0; i < count; i++) {
            replacement[i] = ring[slot(i)];
        }
        ring = replacement;
        head = 0;
    }

    private int slot(int offset) {
        return (head + offset) & (ring.length - 1);
    }
}
