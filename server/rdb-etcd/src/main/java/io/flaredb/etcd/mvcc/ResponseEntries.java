package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.DeferredEntries;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads the lists of entries for one response. A list that would make the response too large is
 * <i>deferred</i>: the response only describes it, and the node that serves the call reads it in
 * pages. Not thread-safe.
 */
public final class ResponseEntries {
    /** The size of the entries in a response. The last list may exceed it by one entry. */
    public static final int MAX_BYTES = 2 << 20;

    private final MvccReader reader;
    private final KeyCounts.Counter counter;
    private final boolean readsSnapshot;
    private final List<DeferredEntries> deferred = new ArrayList<>();
    private long remainingBytes = MAX_BYTES;

    private ResponseEntries(MvccReader reader, KeyCounts.Counter counter, boolean readsSnapshot) {
        this.reader = reader;
        this.counter = counter;
        this.readsSnapshot = readsSnapshot;
    }

    /** Returns an instance for a read. A range of several keys needs a snapshot. */
    public static ResponseEntries ofRead(MvccReader reader, KeyCounts.Counter counter) {
        return new ResponseEntries(reader, counter, true);
    }

    /**
     * Returns an instance that throws {@link TxnRunner.ResponseOmittedException} instead of
     * deferring.
     */
    static ResponseEntries ofWrite(MvccReader reader) {
        return new ResponseEntries(reader, reader::count, false);
    }

    /**
     * Returns the response of a range without its header.
     *
     * @param current the position at which to read unless the request has a revision
     * @param operation see {@link DeferredEntries#getOperation}
     */
    public RangeResponse.Builder read(RangeRequest request, ChangePosition current, int operation) {
        reader.checkLimit();
        ChangePosition before =
                request.getRevision() > 0 ? ChangePosition.after(request.getRevision()) : current;
        var response = RangeResponse.newBuilder();
        if (request.getCountOnly()) {
            return response.setCount(count(request.getKey(), request.getRangeEnd(), before));
        }
        RangeQuery query = new RangeQuery(reader, request, before, remainingBytes);
        query.select(readsSnapshot);
        if (query.hasKeptAll()) {
            remainingBytes -= query.keptBytes();
            response.addAllKvs(query.entries());
        } else if (readsSnapshot) {
            deferred.add(query.defer().setOperation(operation).build());
        } else {
            throw new TxnRunner.ResponseOmittedException();
        }
        return response.setCount(query.count(counter)).setMore(query.hasMore());
    }

    long count(ByteString key, ByteString rangeEnd, ChangePosition before) {
        if (rangeEnd.isEmpty()) {
            return reader.get(key, before) == null ? 0 : 1;
        }
        return counter.count(KeySpaceLayout.rangeOf(key, rangeEnd), before);
    }

    public List<DeferredEntries> deferred() {
        return deferred;
    }
}
