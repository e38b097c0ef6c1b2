package io.flaredb.server.history;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A change with its position in the history of a region.
 *
 * @param ordinal the number of earlier changes of the same log entry. The high bits identify the
 *     region, so that merged histories have no two events at one position
 * @param lastOfEntry whether the log entry has no later change
 */
public record HistoryEvent(KvChange change, long ordinal, boolean lastOfEntry) {
    /** The approximate heap size of an event and its change, without the key and the value. */
    private static final long OVERHEAD_BYTES = 160;

    private static final int COUNT_BITS = 24;

    /** Numbers the changes of complete log entries. */
    static List<HistoryEvent> of(RegionId region, List<KvChange> changes) {
        List<HistoryEvent> events = new ArrayList<>(changes.size());
        long first = (region.value() - 1) << COUNT_BITS;
        long ordinal = first;
        for (int i = 0; i < changes.size(); i++) {
            KvChange change = changes.get(i);
            boolean last =
                    i + 1 == changes.size() || changes.get(i + 1).logIndex() != change.logIndex();
            events.add(new HistoryEvent(change, ordinal, last));
            ordinal = last ? first : ordinal + 1;
        }
        return events;
    }

    /** Returns the changed key, or null for a range deletion that does not list its keys. */
    public @Nullable Bytes key() {
        return change instanceof KvChange.OfKey single ? single.key() : null;
    }

    public boolean affects(KeyRange range) {
        return change instanceof KvChange.DeleteRange deletion
                ? !deletion.range().intersect(range).isEmpty()
                : range.contains(Objects.requireNonNull(key()));
    }

    /** Returns the position from which a watcher receives this event. */
    public HistoryPosition before() {
        return new HistoryPosition(change.logIndex(), ordinal);
    }

    /** Returns the position from which a watcher receives the following events. */
    public HistoryPosition after() {
        return lastOfEntry
                ? HistoryPosition.afterEntry(change.logIndex())
                : new HistoryPosition(change.logIndex(), ordinal + 1);
    }

    /** Returns the approximate heap size in bytes. */
    long sizeBytes() {
        return OVERHEAD_BYTES + payloadBytes();
    }

    /** Returns the size of the key and the value. */
    int payloadBytes() {
        return switch (change) {
            case KvChange.Put put -> put.key().size() + put.value().size();
            case KvChange.OfKey removal -> removal.key().size();
            case KvChange.DeleteRange deletion ->
                    deletion.range().startInclusive().size()
                            + deletion.range().endExclusive().size();
        };
    }
}
