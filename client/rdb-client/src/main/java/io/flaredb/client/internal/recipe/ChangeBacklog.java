package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.Queue;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/**
 * The changes of a cache that one listener has not received yet. Not thread-safe.
 *
 * <p>The backlog keeps every change up to a size limit. Beyond it, changes are coalesced: each key
 * keeps its place and only its latest entry. A key that is created and deleted meanwhile is
 * dropped. The coalesced part therefore has at most one change per key that the cache has or that
 * the listener knows, and it retains only values that the cache also holds.
 */
final class ChangeBacklog {
    /**
     * A change to report.
     *
     * @param sequence the number of the oldest change that it stands for
     * @param existed whether the key existed before that change
     * @param entry null if the key does not exist
     */
    record Notification(long sequence, Bytes key, boolean existed, @Nullable VersionedValue entry) {
        private long sizeBytes() {
            return (long) RangeMirror.ENTRY_OVERHEAD_BYTES
                    + key.size()
                    + (entry == null ? 0 : entry.value().size());
        }

        private boolean cancelsOut() {
            return !existed && entry == null;
        }
    }

    private final long maxBytes;
    private final Queue<Notification> complete = new ArrayDeque<>();
    private long completeBytes;

    /** Follows {@link #complete}. */
    private final SequencedMap<Bytes, Notification> coalesced = new LinkedHashMap<>();

    /**
     * The last key that has cancelled out stays, so that a callback follows the cache's last
     * change. A listener that reads the whole cache may have seen that key.
     */
    private @Nullable Bytes lastCancelled;

    ChangeBacklog(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    void add(Notification next) {
        if (coalesced.isEmpty() && completeBytes + next.sizeBytes() <= maxBytes) {
            complete.add(next);
            completeBytes += next.sizeBytes();
            return;
        }
        Bytes key = next.key();
        Notification merged =
                coalesced.merge(
                        key,
                        next,
                        (first, last) ->
                                new Notification(first.sequence, key, first.existed, last.entry));
        if (merged.cancelsOut() && !Objects.equals(key, lastCancelled)) {
            if (lastCancelled != null) {
                coalesced.computeIfPresent(
                        lastCancelled, (_, earlier) -> earlier.cancelsOut() ? null : earlier);
            }
            lastCancelled = key;
        }
    }

    /** Returns the sequence number of the next notification, or the maximum if there is none. */
    long nextSequence() {
        if (!complete.isEmpty()) {
            return complete.element().sequence();
        }
        return coalesced.isEmpty() ? Long.MAX_VALUE : coalesced.firstEntry().getValue().sequence();
    }

    /** Removes the next notification, which must exist. */
    Notification remove() {
        if (complete.isEmpty()) {
            return coalesced.pollFirstEntry().getValue();
        }
        Notification next = complete.remove();
        completeBytes -= next.sizeBytes();
        return next;
    }
}
