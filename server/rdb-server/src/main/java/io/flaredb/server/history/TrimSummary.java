package io.flaredb.server.history;

import com.google.common.collect.Comparators;
import com.google.common.collect.Streams;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Describes the changes that have been trimmed from a history, so that a cursor stays valid if none
 * of them was in its range.
 *
 * <p>The summary maps disjoint key spans to the position after their last trimmed change. It stays
 * small by merging the neighbors with the longest common prefix. It may therefore report a change
 * that did not occur, but it never omits one.
 *
 * <pre>
 * summary: end offset u64 | end position | floor position | parent u64 | split position | count u32 | gap... | span...
 * gap:     start key | end key | position
 * span:    first key | last key | position
 * </pre>
 *
 * <p>Not thread-safe. A summary is not modified after it has been shared.
 */
final class TrimSummary {
    private static final int MAX_SPANS = 512;

    /** Longer keys are truncated, which preserves their order. */
    private static final int MAX_KEY_BYTES = 128;

    /** The keys between two inclusive bounds have no trimmed change from {@code until} on. */
    private record Span(Bytes first, Bytes last, HistoryPosition until) {}

    /** The changes of a range before {@code until} were not inherited in a split or merge. */
    record Gap(KeyRange range, HistoryPosition until) {
        Gap within(KeyRange keys) {
            return new Gap(range.intersect(keys), until);
        }

        /** Returns a gap that also covers another one, which starts within this one. */
        Gap extendedBy(Gap other) {
            Bytes end = range.endExclusive();
            boolean endsLater = !end.isEmpty() && other.range.contains(end);
            return new Gap(
                    endsLater
                            ? new KeyRange(range.startInclusive(), other.range.endExclusive())
                            : range,
                    Comparators.max(until, other.until));
        }
    }

    /** The region whose history also has the changes before a split. */
    record Origin(RegionId parent, HistoryPosition split) {
        static final Origin NONE = new Origin(RegionId.STORE, HistoryPosition.afterEntry(0));
    }

    private final List<Gap> gaps = new ArrayList<>();
    private Origin origin = Origin.NONE;
    private final NavigableMap<Bytes, Span> spans = new TreeMap<>();
    private long endOffset;
    private HistoryPosition end;

    /** Any key may have changed before this position. */
    private HistoryPosition floor;

    /** Creates the summary of a history that starts at a position. */
    TrimSummary(HistoryPosition start) {
        this(0, start, start);
    }

    private TrimSummary(long endOffset, HistoryPosition end, HistoryPosition floor) {
        this.endOffset = endOffset;
        this.end = end;
        this.floor = floor;
    }

    /** Creates the summary of a history that a split or merge has written. */
    static TrimSummary inherited(List<Gap> gaps, Origin origin) {
        TrimSummary summary = new TrimSummary(HistoryPosition.afterEntry(0));
        summary.gaps.addAll(gaps);
        summary.origin = origin;
        return summary;
    }

    Origin origin() {
        return origin;
    }

    /** Returns the position from which no change is missing. */
    HistoryPosition endOfGaps() {
        return gaps.stream().map(Gap::until).reduce(end, Comparators::max);
    }

    /** Returns everything that may be missing in a range. */
    Stream<Gap> gapsIn(KeyRange range) {
        Stream<Gap> trimmed =
                spans.values().stream()
                        .map(span ->
                                new Gap(
                                        new KeyRange(
                                                span.first,
                                                span.last.size() < MAX_KEY_BYTES
                                                        ? span.last.next()
                                                        : KeyRange.startingWith(span.last)
                                                                .endExclusive()),
                                        span.until));
        return Streams.concat(Stream.of(new Gap(range, floor)), gaps.stream(), trimmed)
                .map(gap -> gap.within(range))
                .filter(gap -> !gap.range.isEmpty());
    }

    TrimSummary copy() {
        TrimSummary copy = new TrimSummary(endOffset, end, floor);
        copy.spans.putAll(spans);
        copy.gaps.addAll(gaps);
        copy.origin = origin;
        return copy;
    }

    /** Returns the position after the last trimmed record. */
    HistoryPosition end() {
        return end;
    }

    /** Returns the size of all trimmed records. */
    long endOffset() {
        return endOffset;
    }

    /** Returns whether a change in a range, at or after a position, may have been trimmed. */
    boolean mayInclude(KeyRange range, HistoryPosition from) {
        if (gaps.stream()
                .anyMatch(gap -> from.isBefore(gap.until) && !gap.within(range).range.isEmpty())) {
            return true;
        }
        if (!from.isBefore(end)) {
            return false;
        }
        Bytes start = truncate(range.startInclusive());
        Map<Bytes, Span> below =
                range.endExclusive().isEmpty() ? spans : spans.headMap(range.endExclusive());
        return from.isBefore(floor)
                || below.values().stream()
                        .anyMatch(span ->
                                from.isBefore(span.until) && span.last.compareTo(start) >= 0);
    }

    /** Adds the oldest record of the history. */
    void add(HistoryRecord record) {
        for (HistoryEvent event : record.events()) {
            Bytes key = event.key();
            if (key == null) { // a span for a large range would absorb all later changes in it
                floor = event.after();
                spans.clear();
            } else {
                add(truncate(key), event.after());
            }
        }
        end = record.end();
        endOffset = record.endOffset();
    }

    private void add(Bytes key, HistoryPosition until) {
        Map.Entry<Bytes, Span> below = spans.floorEntry(key);
        if (below != null && below.getValue().last.compareTo(key) >= 0) {
            put(below.getKey(), below.getValue().last, until);
        } else {
            put(key, key, until);
        }
        if (spans.size() > MAX_SPANS) {
            mergeClosestSpans();
        }
    }

    private void put(Bytes first, Bytes last, HistoryPosition until) {
        spans.put(first, new Span(first, last, until));
    }

    private void mergeClosestSpans() {
        List<Span> sorted = List.copyOf(spans.values());
        IntStream.range(1, sorted.size())
                .boxed()
                .sorted(
                        Comparator.comparingInt(
                                i -> -commonPrefixBytes(sorted.get(i - 1), sorted.get(i))))
                .limit(MAX_SPANS / 2)
                .forEachOrdered(i -> mergeWithPrevious(sorted.get(i).first));
    }

    private static int commonPrefixBytes(Span left, Span right) {
        return Arrays.mismatch(left.last.unsafeArray(), right.first.unsafeArray());
    }

    private void mergeWithPrevious(Bytes first) {
        Span right = Objects.requireNonNull(spans.remove(first));
        Span left = Objects.requireNonNull(spans.lowerEntry(first)).getValue();
        put(left.first, right.last, Comparators.max(left.until, right.until));
    }

    private static Bytes truncate(Bytes key) {
        return key.size() <= MAX_KEY_BYTES
                ? key
                : Bytes.wrap(Arrays.copyOf(key.unsafeArray(), MAX_KEY_BYTES));
    }

    byte[] encode() {
        int maxSpanBytes = 2 * (Integer.BYTES + MAX_KEY_BYTES) + HistoryPosition.BYTES;
        int gapKeyBytes =
                gaps.stream()
                        .mapToInt(gap ->
                                gap.range.startInclusive().size() + gap.range.endExclusive().size())
                        .sum();
        ByteBuffer out =
                ByteBuffer.allocate(
                        3 * Long.BYTES
                                + 3 * HistoryPosition.BYTES
                                + gapKeyBytes
                                + (gaps.size() + spans.size()) * maxSpanBytes);
        out.putLong(endOffset);
        end.writeTo(out);
        floor.writeTo(out);
        origin.split.writeTo(out.putLong(origin.parent.value()));
        out.putInt(gaps.size());
        for (Gap gap : gaps) {
            HistoryRecord.putBytes(out, gap.range.startInclusive());
            HistoryRecord.putBytes(out, gap.range.endExclusive());
            gap.until.writeTo(out);
        }
        for (Span span : spans.values()) {
            HistoryRecord.putBytes(out, span.first);
            HistoryRecord.putBytes(out, span.last);
            span.until.writeTo(out);
        }
        return Arrays.copyOf(out.array(), out.position());
    }

    /**
     * Parses a stored summary.
     *
     * @throws DataCorruptionException if it is malformed
     */
    static TrimSummary decode(Bytes stored) {
        ByteBuffer in = ByteBuffer.wrap(stored.unsafeArray());
        try {
            TrimSummary summary =
                    new TrimSummary(
                            in.getLong(),
                            HistoryPosition.readFrom(in),
                            HistoryPosition.readFrom(in));
            summary.origin = new Origin(new RegionId(in.getLong()), HistoryPosition.readFrom(in));
            for (int count = in.getInt(); count > 0; count--) {
                summary.gaps.add(
                        new Gap(
                                new KeyRange(
                                        HistoryRecord.getBytes(in), HistoryRecord.getBytes(in)),
                                HistoryPosition.readFrom(in)));
            }
            while (in.hasRemaining()) {
                summary.put(
                        HistoryRecord.getBytes(in),
                        HistoryRecord.getBytes(in),
                        HistoryPosition.readFrom(in));
            }
            return summary;
        } catch (BufferUnderflowException e) {
            throw new DataCorruptionException(
                    "the trim summary of the watch history is corrupt", e);
        }
    }
}
