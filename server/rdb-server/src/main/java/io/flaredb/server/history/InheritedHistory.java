package io.flaredb.server.history;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.server.history.TrimSummary.Gap;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Builds the history of a split's child or of a merged region from the newest changes of the
 * regions that had its keys. The changes keep their positions. Confined to the apply thread.
 */
final class InheritedHistory {
    /**
     * The size of the records that are read from each region. It bounds the pause of the writes.
     */
    static final long MAX_BYTES = 8 << 20;

    private static final int MAX_GAPS_PER_REGION = 256;

    private record Timed(HistoryEvent event, long timeMillis) {}

    private final StorageEngine engine;
    private final List<Timed> events = new ArrayList<>();
    private final List<Gap> gaps = new ArrayList<>();

    InheritedHistory(StorageEngine engine) {
        this.engine = engine;
    }

    /** Adds a region's changes of a range. The ranges must be disjoint. */
    void add(RegionId region, KeyRange range) {
        List<Gap> missing =
                StoredHistory.readBackwards(engine, region, records -> addNewest(records, range));
        // Read last, so that it covers the records that a concurrent trim has deleted.
        TrimSummary summary =
                new StoredHistory(engine, region, engine.applyState(region).historyIndex())
                        .summary();
        List<Gap> newestFirst =
                Stream.concat(missing.stream(), summary.gapsIn(range))
                        .filter(gap -> HistoryPosition.afterEntry(0).isBefore(gap.until()))
                        .sorted(Comparator.comparing(Gap::until).reversed())
                        .toList();
        for (int i = 0; i < newestFirst.size(); i++) {
            Gap gap = newestFirst.get(i);
            if (i == MAX_GAPS_PER_REGION) {
                List<Gap> older = uniteOverlapping(newestFirst.subList(i, newestFirst.size()));
                gaps.addAll(
                        older.size() <= MAX_GAPS_PER_REGION
                                ? older
                                : List.of(new Gap(range, gap.until())));
                return;
            }
            gaps.add(gap);
            if (gap.range().equals(range)) { // it covers all older ones
                return;
            }
        }
    }

    /**
     * Leaves one gap for each region that an earlier merge has joined. Their positions come from
     * different logs, so a single gap would invalidate recent cursors of the shorter log.
     */
    private static List<Gap> uniteOverlapping(List<Gap> gaps) {
        List<Gap> united = new ArrayList<>();
        for (Gap gap :
                gaps.stream()
                        .sorted(Comparator.comparing(each -> each.range().startInclusive()))
                        .toList()) {
            boolean overlaps =
                    !united.isEmpty()
                            && united.getLast().range().contains(gap.range().startInclusive());
            united.add(overlaps ? united.removeLast().extendedBy(gap) : gap);
        }
        return united;
    }

    private List<Gap> addNewest(Iterator<HistoryRecord> records, KeyRange range) {
        List<Gap> missing = new ArrayList<>();
        for (long bytes = 0; bytes < MAX_BYTES && records.hasNext(); ) {
            HistoryRecord record = records.next();
            bytes += record.sizeBytes();
            for (HistoryEvent event : record.events().reversed()) {
                if (!event.affects(range)) {
                    continue;
                }
                if (event.change() instanceof KvChange.DeleteRange deletion) {
                    missing.add(new Gap(deletion.range().intersect(range), event.after()));
                } else {
                    events.add(new Timed(event, record.timeMillis()));
                }
            }
        }
        if (records.hasNext()) {
            missing.add(new Gap(range, records.next().end()));
        }
        return missing;
    }

    /** Records that the result lacks all changes of a range. */
    void exclude(KeyRange range, HistoryPosition until) {
        gaps.add(new Gap(range, until));
    }

    /** Returns the writes that make this the content of a history. */
    WriteSet replace(StoredHistory history, TrimSummary.Origin origin) {
        events.sort(Comparator.comparing(each -> each.event().before()));
        List<HistoryEvent> ordered = new ArrayList<>(events.size());
        for (int i = 0; i < events.size(); i++) {
            HistoryEvent event = events.get(i).event();
            boolean isLast =
                    i + 1 == events.size()
                            || events.get(i + 1).event().change().logIndex()
                                    != event.change().logIndex();
            ordered.add(new HistoryEvent(event.change(), event.ordinal(), isLast));
        }
        return history.replace(
                TrimSummary.inherited(gaps, origin), ordered, i -> events.get(i).timeMillis());
    }
}
