package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.LongConsumer;

/** Evaluates one {@link RangeRequest}. It reads only the values that it returns or sorts by. */
public final class RangeQuery {
    private static final long NO_LIMIT = Integer.MAX_VALUE;

    private final MvccReader reader;
    private final RangeRequest request;
    private final LongConsumer heldBytes;
    private final long limit;
    private final boolean sortsByValue;
    private final List<KeyVersion> found = new ArrayList<>();

    private long pageBytes = Long.MAX_VALUE;
    private boolean needsCount = true;
    private ByteString resumeKey = ByteString.EMPTY;
    private long count;
    private boolean hasMore;

    /**
     * Creates a query.
     *
     * @param heldBytes is charged for an entry before the query keeps it, and refunded if the query
     *     drops it
     */
    public RangeQuery(MvccReader reader, RangeRequest request, LongConsumer heldBytes) {
        this.reader = reader;
        this.request = request;
        this.heldBytes = heldBytes;
        this.limit = request.getLimit() > 0 ? Math.min(request.getLimit(), NO_LIMIT) : NO_LIMIT;
        this.sortsByValue = request.getSortTarget() == RangeRequest.SortTarget.VALUE;
    }

    /** Returns whether the result is in ascending key order, so that it can be read in pages. */
    public static boolean isInKeyOrder(RangeRequest request) {
        return request.getSortTarget() == RangeRequest.SortTarget.KEY
                && request.getSortOrder() != RangeRequest.SortOrder.DESCEND;
    }

    public static boolean hasFilter(RangeRequest request) {
        return (request.getMinModRevision()
                        | request.getMaxModRevision()
                        | request.getMinCreateRevision()
                        | request.getMaxCreateRevision())
                != 0;
    }

    /**
     * Ends a result in key order at about this size; see {@link #resumeKey}.
     *
     * @param omitsCount whether the caller already has the count
     */
    public RangeQuery inPages(long sizeBytes, boolean omitsCount) {
        pageBytes = sizeBytes;
        needsCount = !omitsCount;
        return this;
    }

    /** Returns the first key of the next page, or an empty key if the result is complete. */
    public ByteString resumeKey() {
        return resumeKey;
    }

    /**
     * Returns the response without its header.
     *
     * @param current the position at which to read unless the request has a revision
     */
    public RangeResponse.Builder run(ChangePosition current) {
        return select(current).response(reader);
    }

    /** Finds the entries of the response, and charges for their values without reading them. */
    RangeQuery select(ChangePosition current) {
        ChangePosition before =
                request.getRevision() > 0 ? ChangePosition.after(request.getRevision()) : current;
        reader.scan(request.getKey(), request.getRangeEnd(), before, this::visit);
        if (!isInKeyOrder(request)) {
            sortAndTruncate();
        }
        if (!request.getKeysOnly() && !sortsByValue) {
            found.forEach(each -> heldBytes.accept(each.change().getValueSize()));
        }
        return this;
    }

    /** Reads the values of the selected entries. Call it once. */
    RangeResponse.Builder response(MvccReader values) {
        var response = RangeResponse.newBuilder().setCount(count).setMore(hasMore);
        Collections.reverse(found);
        while (!found.isEmpty()) { // frees each version when its entry is built
            KeyVersion next = found.removeLast();
            response.addKvs(
                    request.getKeysOnly()
                            ? next.toKeyValue(ByteString.EMPTY)
                            : values.keyValue(next));
        }
        return response;
    }

    private boolean visit(KeyVersion version) {
        count++;
        if (request.getCountOnly() || !passesFilter(version.change())) {
            return true;
        }
        if (isInKeyOrder(request)) {
            return addInKeyOrder(version) || needsCount;
        }
        // Without a sort order or a filter, etcd applies the limit before it sorts.
        if (request.getSortOrder() != RangeRequest.SortOrder.NONE
                || hasFilter(request)
                || count <= limit + 1) {
            heldBytes.accept(sizeOf(version));
            found.add(sortsByValue ? withValue(version) : version);
            if (found.size() > limit + limit / 4) {
                sortAndTruncate();
            }
        }
        return true;
    }

    /** Returns whether the page has room for further keys. */
    private boolean addInKeyOrder(KeyVersion version) {
        if (!resumeKey.isEmpty()) {
            return false;
        }
        if (found.size() == limit) {
            hasMore = true;
            return false;
        }
        if (pageBytes <= 0) {
            resumeKey = version.key();
            return false;
        }
        pageBytes -= version.sizeBytes(!request.getKeysOnly());
        heldBytes.accept(sizeOf(version));
        found.add(version);
        return true;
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
        return version.sizeBytes(sortsByValue);
    }

    private KeyVersion withValue(KeyVersion version) {
        return new KeyVersion(
                version.key(),
                version.change().toBuilder().setValue(reader.value(version)).build());
    }

    /** The sort is stable, so keys with equal values stay in key order. */
    private void sortAndTruncate() {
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
        found.sort(
                request.getSortOrder() == RangeRequest.SortOrder.DESCEND
                        ? order.reversed()
                        : order);
        while (found.size() > limit) {
            hasMore = true;
            heldBytes.accept(-sizeOf(found.removeLast()));
        }
    }
}
