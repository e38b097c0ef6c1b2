package io.flaredb.server.history;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Predicate;

/**
 * The changes of some keys in a part of a stored history.
 *
 * @param events in order; empty if that part has only changes of other keys
 * @param end the position at which the next page starts
 * @param sizeBytes the approximate heap size of the events
 * @param hasGap whether the page may lack a change of a range from a position on, although it
 *     selects its keys
 */
public record HistoryPage(
        List<HistoryEvent> events,
        HistoryPosition end,
        long sizeBytes,
        BiPredicate<KeyRange, HistoryPosition> hasGap) {
    /** Bounds the time for which a read occupies its thread. */
    private static final long SCAN_BYTES = 2 << 20;

    /**
     * Collects the first changes of some keys between two positions, and all range deletions.
     *
     * @param source has all events up to {@code until}
     */
    static HistoryPage collect(
            Iterator<HistoryEvent> source,
            Predicate<Bytes> keys,
            HistoryPosition from,
            HistoryPosition until,
            int maxBytes,
            BiPredicate<KeyRange, HistoryPosition> hasGap) {
        List<HistoryEvent> events = new ArrayList<>();
        long bytes = 0;
        long scannedBytes = 0;
        while (source.hasNext()) {
            HistoryEvent event = source.next();
            if (!event.before().isBefore(until)) {
                break;
            }
            if (event.before().isBefore(from)) {
                continue;
            }
            Bytes key = event.key();
            boolean isSelected = key == null || keys.test(key);
            if (scannedBytes >= SCAN_BYTES
                    || (isSelected && !events.isEmpty() && bytes + event.sizeBytes() > maxBytes)) {
                return new HistoryPage(events, event.before(), bytes, hasGap);
            }
            scannedBytes += event.sizeBytes();
            if (isSelected) {
                events.add(event);
                bytes += event.sizeBytes();
            }
        }
        return new HistoryPage(events, until, bytes, hasGap);
    }
}
