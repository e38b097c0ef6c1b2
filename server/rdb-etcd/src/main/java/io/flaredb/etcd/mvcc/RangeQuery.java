package io.flaredb.etcd.mvcc;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.DeferredEntries;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.RangeRequest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Selects the entries of a {@link RangeRequest} in one scan, and keeps only as many as fit a size.
 * It reads only the values that it returns or sorts by. Each instance runs once.
 */
public final class RangeQuery {
    private static final int PAGE_BYTES = 1 << 20;

    /** Each page of a result that is not in key order scans the whole range. */
    private static final int SORTED_PAGE_BYTES = 8 << 20;

    private final MvccReader reader;
    private final RangeRequest request;
    private final ChangePosition before;
    private final long maxBytes;
    private final boolean sortsByValue;
    private final List<KeyVersion> kept = new ArrayList<>();
    private long keptBytes;
    private long visited;
    private boolean hasStoppedEarly;

    // The entries that pass the filter, whether they are kept or not.
    private long matches;
    private long encodedBytes;
    private long largestEntryBytes;
    private ByteString lastKey = ByteString.EMPTY;

    /**
     * Creates a query.
     *
     * @param before replaces the revision of the request
     * @param maxBytes the size of the kept entries. If it is positive, the first one always fits.
     */
    public RangeQuery(
            MvccReader reader, RangeRequest request, ChangePosition before, long maxBytes) {
        this.reader = reader;
        this.request = request;
        this.before = before;
        this.maxBytes = maxBytes;
        this.sortsByValue = request.getSortTarget() == RangeRequest.SortTarget.VALUE;
    }

    /** Returns the size of the pages in which a large result is read. */
    public static int pageBytesOf(RangeRequest request) {
        return sortsByKey(request) ? PAGE_BYTES : SORTED_PAGE_BYTES;
    }

    private static boolean sortsByKey(RangeRequest request) {
        return request.getSortTarget() == RangeRequest.SortTarget.KEY;
    }

    private boolean isDescending() {
        return request.getSortOrder() == RangeRequest.SortOrder.DESCEND;
    }

    public static boolean hasFilter(RangeRequest request) {
        return (request.getMinModRevision()
                        | request.getMaxModRevision()
                        | request.getMinCreateRevision()
                        | request.getMaxCreateRevision())
                != 0;
    }

    private long limit() {
        return request.getLimit() > 0 ? request.getLimit() : Long.MAX_VALUE;
    }

    /**
     * Returns the next entries of the result. Descending key order needs a snapshot.
     *
     * @param afterKey the last key of the previous page, or an empty key
     */
    public List<KeyValue> page(ByteString afterKey, long maxEntries) {
        if (sortsByKey(request)) {
            scan(
                    afterKey,
                    isDescending(),
                    each ->
                            !passesFilter(each.change())
                                    || (tryKeep(each) && kept.size() < maxEntries));
        } else {
            keepFirstSorted(afterKey.isEmpty() ? null : reader.get(afterKey, before), maxEntries);
        }
        return entries();
    }

    /** Measures the whole result, and keeps its entries if they all fit. */
    void select(boolean mayScanBackward) {
        if (!sortsByKey(request) || (isDescending() && !mayScanBackward)) {
            keepFirstSorted(null, limit());
            return;
        }
        scan(
                ByteString.EMPTY,
                isDescending(),
                each -> {
                    visited++;
                    if (!passesFilter(each.change())) {
                        return true;
                    }
                    hasStoppedEarly = matches == limit();
                    if (!hasStoppedEarly) {
                        if (kept.size() == matches) {
                            tryKeep(each);
                        }
                        measure(each);
                    }
                    return !hasStoppedEarly;
                });
    }

    boolean hasMore() {
        return hasStoppedEarly || matches > limit();
    }

    boolean hasKeptAll() {
        return kept.size() == Math.min(matches, limit());
    }

    long keptBytes() {
        return keptBytes;
    }

    /** Returns the number of keys in the range, regardless of the limit and the filter. */
    long count(KeyCounts.Counter counter) {
        if (!hasStoppedEarly) {
            return visited;
        }
        long count = counter.count(keys(), before);
        if (!isDescending() && !hasFilter(request)) {
            // A client that reads in pages asks for this next.
            counter.remember(keysAfter(lastKey, false), before, count - matches);
        }
        return count;
    }

    /** Reads the values of the kept entries. */
    List<KeyValue> entries() {
        List<KeyValue> entries = new ArrayList<>(kept.size());
        kept.forEach(each ->
                entries.add(
                        request.getKeysOnly()
                                ? each.toKeyValue(ByteString.EMPTY)
                                : reader.keyValue(each)));
        return entries;
    }

    /** Describes the result for reading it in pages. */
    DeferredEntries.Builder defer() {
        return DeferredEntries.newBuilder()
                .setRange(request)
                .setRevision(before.revision())
                .setOrdinal(before.ordinal())
                .setCount(Math.min(matches, limit()))
                .setEncodedBytes(matches > limit() ? 0 : encodedBytes)
                .setLargestEntryBytes(largestEntryBytes);
    }

    private KeyRange keys() {
        return KeySpaceLayout.rangeOf(request.getKey(), request.getRangeEnd());
    }

    private KeyRange keysAfter(ByteString key, boolean isBackward) {
        Bytes last = Bytes.wrap(key.toByteArray());
        return keys().intersect(
                        isBackward
                                ? new KeyRange(Bytes.EMPTY, last)
                                : new KeyRange(last.next(), Bytes.EMPTY));
    }

    private void scan(ByteString afterKey, boolean isBackward, Predicate<KeyVersion> visitor) {
        if (request.getRangeEnd().isEmpty()) {
            reader.scan(request.getKey(), ByteString.EMPTY, before, visitor);
        } else {
            reader.scanRange(
                    afterKey.isEmpty() ? keys() : keysAfter(afterKey, isBackward),
                    isBackward,
                    before,
                    visitor);
        }
    }

    private void measure(KeyVersion version) {
        matches++;
        encodedBytes += version.encodedBytes(!request.getKeysOnly());
        largestEntryBytes = Math.max(largestEntryBytes, sizeOf(version));
        lastKey = version.key();
    }

    private boolean fits(int entries, long bytes) {
        return bytes <= maxBytes || entries <= (maxBytes > 0 ? 1 : 0);
    }

    @CanIgnoreReturnValue
    private boolean tryKeep(KeyVersion version) {
        if (!fits(kept.size() + 1, keptBytes + sizeOf(version))) {
            return false;
        }
        keptBytes += sizeOf(version);
        return kept.add(version);
    }

    /** Keeps the entries that follow {@code previous} in the sort order. */
    private void keepFirstSorted(@Nullable KeyVersion previous, long maxEntries) {
        Comparator<KeyVersion> order = order();
        KeyVersion start = previous == null ? null : sortable(previous);
        PriorityQueue<KeyVersion> first = new PriorityQueue<>(order.reversed());
        // Without a sort order or a filter, etcd reads one key beyond the limit, and then sorts.
        boolean sortsAll =
                request.getSortOrder() != RangeRequest.SortOrder.NONE || hasFilter(request);
        scan(
                ByteString.EMPTY,
                false,
                new Predicate<>() {
                    private @Nullable KeyVersion firstDropped;

                    @Override
                    public boolean test(KeyVersion version) {
                        boolean isRead = visited++ <= limit() || sortsAll;
                        if (isRead && passesFilter(version.change())) {
                            measure(version);
                            offer(sortable(version));
                        }
                        return true;
                    }

                    private void offer(KeyVersion version) {
                        if ((start != null && order.compare(version, start) <= 0)
                                || (firstDropped != null
                                        && order.compare(version, firstDropped) > 0)) {
                            return;
                        }
                        first.add(version);
                        keptBytes += sizeOf(version);
                        while (first.size() > maxEntries || !fits(first.size(), keptBytes)) {
                            firstDropped = first.remove();
                            keptBytes -= sizeOf(firstDropped);
                        }
                    }
                });
        kept.addAll(first);
        kept.sort(order);
    }

    private boolean passesFilter(KeyChange change) {
        return isBetween(
                        change.getRevision(),
                        request.getMinModRevision(),
                        request.getMaxModRevision())
                && isBetween(
                        change.getCreateRevision(),
                        request.getMinCreateRevision(),
                        request.getMaxCreateRevision());
    }

    private static boolean isBetween(long revision, long min, long max) {
        return revision >= min && (max == 0 || revision <= max);
    }

    private long sizeOf(KeyVersion version) {
        return version.sizeBytes(sortsByValue || !request.getKeysOnly());
    }

    private KeyVersion sortable(KeyVersion version) {
        return sortsByValue
                ? new KeyVersion(
                        version.key(),
                        version.change().toBuilder().setValue(reader.value(version)).build())
                : version;
    }

    /** Keys with equal values are in ascending key order. */
    private Comparator<KeyVersion> order() {
        Comparator<ByteString> bytewise = ByteString.unsignedLexicographicalComparator();
        Comparator<KeyVersion> order =
                switch (request.getSortTarget()) {
                    case KEY, UNRECOGNIZED -> Comparator.comparing(KeyVersion::key, bytewise);
                    case VERSION -> Comparator.comparingLong(each -> each.change().getVersion());
                    case CREATE ->
                            Comparator.comparingLong(each -> each.change().getCreateRevision());
                    case MOD -> Comparator.comparingLong(each -> each.change().getRevision());
                    case VALUE -> Comparator.comparing(each -> each.change().getValue(), bytewise);
                };
        return (isDescending() ? order.reversed() : order).thenComparing(KeyVersion::key, bytewise);
    }
}
