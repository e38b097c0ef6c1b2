package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.watch.WatchEvent;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.jspecify.annotations.Nullable;

/**
 * A local copy of a key range, built from the events of a watch that has an initial state.
 *
 * <p>While a part of the range is being loaded, the mirror keeps the old entries of that part and
 * stages the new ones. It applies the difference when the watch is synced.
 *
 * <p>One thread at a time may apply events. Any thread may read {@link #entries}.
 */
final class RangeMirror {
    static final int ENTRY_OVERHEAD_BYTES = 128;

    /** A change of one entry. Null means that the key does not exist. */
    record Change(Bytes key, @Nullable VersionedValue before, @Nullable VersionedValue after) {}

    private final Entries current = new Entries(new ConcurrentSkipListMap<>());
    private Entries staged = new Entries(new TreeMap<>());
    private final Set<KeyRange> loading = new HashSet<>();

    RangeMirror(KeyRange range) {
        loading.add(range);
    }

    /** Returns the live map, which the caller must not modify. */
    NavigableMap<Bytes, VersionedValue> entries() {
        return current.map;
    }

    boolean isSynced() {
        return loading.isEmpty();
    }

    /**
     * Returns the approximate size of the entries or of the staged entries, whichever is larger.
     */
    long sizeBytes() {
        return Math.max(current.bytes, staged.bytes);
    }

    /** Returns the approximate size of the entries and the staged entries together. */
    long retainedBytes() {
        return current.bytes + staged.bytes;
    }

    /** Applies an event and returns the changes that it made to {@link #entries}. */
    List<Change> apply(WatchEvent event) {
        if (event instanceof WatchEvent.Change change) {
            return set(
                    change.key(),
                    change instanceof WatchEvent.Put put
                            ? new VersionedValue(put.version(), put.value())
                            : null);
        }
        if (event instanceof WatchEvent.Resync resync) {
            loading.add(resync.range());
            staged.keysIn(resync.range()).forEach(key -> staged.set(key, null));
            return List.of();
        }
        return publishStaged();
    }

    private List<Change> set(Bytes key, @Nullable VersionedValue entry) {
        for (KeyRange range : loading) {
            if (range.contains(key)) {
                staged.set(key, entry);
                return List.of();
            }
        }
        return List.of(new Change(key, current.set(key, entry), entry));
    }

    private List<Change> publishStaged() {
        List<Change> changes = new ArrayList<>();
        for (Map.Entry<Bytes, VersionedValue> entry : staged.map.entrySet()) {
            VersionedValue before = current.set(entry.getKey(), entry.getValue());
            if (before == null || before.version() != entry.getValue().version()) {
                changes.add(new Change(entry.getKey(), before, entry.getValue()));
            }
        }
        for (KeyRange range : loading) {
            for (Bytes key : current.keysIn(range)) {
                if (!staged.map.containsKey(key)) {
                    changes.add(new Change(key, current.set(key, null), null));
                }
            }
        }
        loading.clear();
        staged = new Entries(new TreeMap<>());
        return changes;
    }

    /** A sorted map that tracks its size in bytes. */
    private static final class Entries {
        final NavigableMap<Bytes, VersionedValue> map;
        long bytes;

        Entries(NavigableMap<Bytes, VersionedValue> map) {
            this.map = map;
        }

        /** Sets or removes an entry, and returns the previous one. */
        @Nullable VersionedValue set(Bytes key, @Nullable VersionedValue entry) {
            VersionedValue before = entry == null ? map.remove(key) : map.put(key, entry);
            bytes += size(key, entry) - size(key, before);
            return before;
        }

        List<Bytes> keysIn(KeyRange range) {
            return map.tailMap(range.startInclusive()).keySet().stream()
                    .takeWhile(range::contains)
                    .toList();
        }

        private static long size(Bytes key, @Nullable VersionedValue entry) {
            return entry == null ? 0 : ENTRY_OVERHEAD_BYTES + key.size() + entry.value().size();
        }
    }
}
