package io.flaredb.server.history;

import com.google.common.collect.Comparators;
import com.google.common.collect.Iterators;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.IntToLongFunction;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The entries of one replica in the history column family.
 *
 * <pre>
 * region u64                                -> {@link TrimSummary}
 * region u64 | log index u64 | ordinal u64  -> the {@link HistoryRecord} that ends at this position
 * </pre>
 *
 * <p>Every applied change is either in a record or covered by the summary. A record is written
 * atomically with its changes, and is deleted atomically with an update of the summary.
 *
 * <p>The apply thread appends, the retention thread trims, and any thread may read. An instance is
 * valid until a snapshot or a merge replaces the replica's data.
 */
final class StoredHistory {
    private static final int KEY_BYTES = Long.BYTES + HistoryPosition.BYTES;

    /** A record ends at this size, because a reader decodes all of it. */
    private static final int RECORD_BYTES = 32 << 10;

    /** Bounds the time for which a trim delays other regions and a shutdown. */
    private static final long TRIM_BYTES = 64 << 20;

    /** The end of the newest record. */
    private record Tail(HistoryPosition position, long offset) {}

    private final StorageEngine engine;
    private final RegionId region;
    private final KeyRange keys;
    private final long generation;
    private volatile TrimSummary trimmed;
    private volatile Tail committed;
    private volatile boolean retired; // written under the monitor

    // Owned by the apply thread.
    private Tail appended;
    private boolean summaryStored;

    /** The time of the oldest record, if a trim has seen it. Owned by the retention thread. */
    private long oldestMillis = Long.MIN_VALUE;

    /** Loads a history. If none is stored, it starts after {@code appliedIndex}. */
    StoredHistory(StorageEngine engine, RegionId region, long appliedIndex) {
        this.engine = engine;
        this.region = region;
        this.keys = ColumnFamily.HISTORY.rangeOf(region, KeyRange.ALL);
        this.generation = engine.replicas().generation(region);
        Optional<TrimSummary> summary =
                lastValue(new KeyRange(summaryKey(), summaryKey().next())).map(TrimSummary::decode);
        this.summaryStored = summary.isPresent();
        this.trimmed = summary.orElse(new TrimSummary(HistoryPosition.afterEntry(appliedIndex)));
        this.appended =
                lastValue(keysAfter(trimmed.end()))
                        .map(HistoryRecord::decode)
                        .map(record -> new Tail(record.end(), record.endOffset()))
                        .orElse(new Tail(trimmed.end(), trimmed.endOffset()));
        this.committed = appended;
    }

    /** Returns the position from which no change has been applied. */
    HistoryPosition end() {
        return Comparators.max(committed.position(), trimmed.endOfGaps());
    }

    /** Returns the position from which no change has been trimmed. */
    HistoryPosition start() {
        return trimmed.end();
    }

    /** Returns the uncompressed size of the records and their keys. */
    long sizeBytes() {
        long startOffset = trimmed.endOffset(); // first, so that the result is not negative
        return committed.offset() - startOffset;
    }

    /** Returns whether the region was the source of a merge, or its data has been deleted. */
    boolean isObsolete() {
        // Read the phase first: a removal changes the generation before it resets the phase.
        return engine.applyState(region).mergePhase() == MergePhase.MERGED
                || engine.replicas().generation(region) != generation;
    }

    /** Returns the writes that append events. Call {@link #onCommitted} after their commit. */
    WriteSet append(List<HistoryEvent> events, long nowMillis) {
        WriteSet writes = new WriteSet();
        if (!summaryStored) {
            writes.add(new Mutation(ColumnFamily.HISTORY, summaryKey(), trimmed.encode()));
        }
        appended = addRecords(writes, committed, events, _ -> nowMillis);
        return writes;
    }

    /**
     * Returns the writes that replace the whole history. This instance no longer reads or trims.
     *
     * @param timeMillis returns the time of the event at an index
     */
    synchronized WriteSet replace(
            TrimSummary summary, List<HistoryEvent> events, IntToLongFunction timeMillis) {
        retired = true;
        WriteSet writes = new WriteSet();
        writes.add(new RangeDeletion(ColumnFamily.HISTORY, keys));
        writes.add(new Mutation(ColumnFamily.HISTORY, summaryKey(), summary.encode()));
        addRecords(writes, new Tail(summary.end(), 0), events, timeMillis);
        return writes;
    }

    TrimSummary summary() {
        return trimmed;
    }

    /** Passes the records of a region to a reader, the newest first. */
    static <T> T readBackwards(
            StorageEngine engine, RegionId region, Function<Iterator<HistoryRecord>, T> reader) {
        KeyRange all = ColumnFamily.HISTORY.rangeOf(region, KeyRange.ALL);
        return scan(
                engine,
                new KeyRange(all.startInclusive().next(), all.endExclusive()),
                true,
                reader);
    }

    private Tail addRecords(
            WriteSet writes, Tail after, List<HistoryEvent> events, IntToLongFunction timeMillis) {
        Tail tail = after;
        int next = 0;
        while (next < events.size()) {
            int first = next;
            long bytes = KEY_BYTES + HistoryRecord.HEADER_BYTES;
            while (next < events.size() && bytes < RECORD_BYTES) {
                bytes += HistoryRecord.sizeOf(events.get(next++));
            }
            var record =
                    new HistoryRecord(
                            tail.offset() + bytes,
                            IntStream.range(first, next).mapToLong(timeMillis).max().orElseThrow(),
                            events.subList(first, next));
            writes.add(new Mutation(ColumnFamily.HISTORY, key(record.end()), record.encode()));
            tail = new Tail(record.end(), record.endOffset());
        }
        return tail;
    }

    void onCommitted() {
        summaryStored = true;
        committed = appended;
    }

    /** See {@link TrimSummary#mayInclude}. Never blocks. */
    boolean hasGap(KeyRange range, HistoryPosition from) {
        return trimmed.mayInclude(range, from);
    }

    /** See {@link ChangeHistory#readStored}. */
    @Nullable HistoryPage read(
            KeyRange range,
            Predicate<Bytes> selected,
            HistoryPosition from,
            HistoryPosition until,
            int maxBytes) {
        HistoryPage page =
                scan(
                        keysAfter(Comparators.max(from, start())),
                        records ->
                                HistoryPage.collect(
                                        eventsOf(records),
                                        selected,
                                        from,
                                        until,
                                        maxBytes,
                                        this::hasGap));
        if (retired) {
            throw new BlockedException(RejectionReason.RANGE_CHANGE); // the watcher retries
        }
        // Check last: a concurrent trim publishes its summary before it deletes records.
        return hasGap(range, from) || engine.replicas().generation(region) != generation
                ? null
                : page;
    }

    private static Iterator<HistoryEvent> eventsOf(Iterator<HistoryRecord> records) {
        return Iterators.concat(Iterators.transform(records, each -> each.events().iterator()));
    }

    /** Returns false if no record is older than a time. Never blocks. */
    boolean mayHaveRecordBefore(long timeMillis) {
        return sizeBytes() > 0 && oldestMillis < timeMillis;
    }

    /**
     * Deletes the oldest records while they exceed a size or precede a time. One call deletes about
     * {@link #TRIM_BYTES} at most.
     *
     * @return the size of the deleted records
     */
    long trim(long maxBytes, long beforeMillis) {
        if (retired || engine.installStates().isInstalling(region)) {
            return 0;
        }
        TrimSummary previous = trimmed;
        Tail tail = committed;
        TrimSummary next =
                scan(
                        keysBetween(previous.end(), tail.position()),
                        records -> summarize(records, tail.offset() - maxBytes, beforeMillis));
        if (next.end().equals(previous.end())) {
            return 0;
        }
        WriteSet writes = new WriteSet();
        writes.add(
                new RangeDeletion(ColumnFamily.HISTORY, keysBetween(previous.end(), next.end())));
        writes.add(new Mutation(ColumnFamily.HISTORY, summaryKey(), next.encode()));
        synchronized (this) {
            if (retired) {
                return 0;
            }
            trimmed = next;
            return engine.history().trim(region, generation, writes)
                    ? next.endOffset() - previous.endOffset()
                    : 0;
        }
    }

    private TrimSummary summarize(
            Iterator<HistoryRecord> records, long beforeOffset, long beforeMillis) {
        TrimSummary summary = trimmed.copy();
        long maxOffset = summary.endOffset() + TRIM_BYTES;
        oldestMillis = Long.MIN_VALUE;
        while (summary.endOffset() < maxOffset && records.hasNext()) {
            HistoryRecord record = records.next();
            if (summary.endOffset() >= beforeOffset && record.timeMillis() >= beforeMillis) {
                oldestMillis = record.timeMillis();
                break;
            }
            summary.add(record);
        }
        return summary;
    }

    private <T> T scan(KeyRange range, Function<Iterator<HistoryRecord>, T> reader) {
        return scan(engine, range, false, reader);
    }

    private static <T> T scan(
            StorageEngine engine,
            KeyRange range,
            boolean reverse,
            Function<Iterator<HistoryRecord>, T> reader) {
        return engine.history()
                .read(
                        range,
                        reverse,
                        entries ->
                                reader.apply(
                                        Iterators.transform(
                                                entries.iterator(),
                                                entry -> HistoryRecord.decode(entry.value()))));
    }

    private Optional<Bytes> lastValue(KeyRange range) {
        return engine.history()
                .read(range, true, entries -> entries.findFirst().map(entry -> entry.value()));
    }

    private Bytes summaryKey() {
        return keys.startInclusive();
    }

    private KeyRange keysAfter(HistoryPosition from) {
        return new KeyRange(key(from).next(), keys.endExclusive());
    }

    private KeyRange keysBetween(HistoryPosition from, HistoryPosition until) {
        return new KeyRange(key(from).next(), key(until).next());
    }

    private Bytes key(HistoryPosition end) {
        ByteBuffer key = ByteBuffer.allocate(KEY_BYTES).putLong(region.value());
        end.writeTo(key);
        return Bytes.wrap(key.array());
    }
}
