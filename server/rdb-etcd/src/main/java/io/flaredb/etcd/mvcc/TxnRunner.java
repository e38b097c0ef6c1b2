package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.DeleteRangeResponse;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.ResponseOp;
import io.flaredb.etcd.proto.TxnResponse;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Executes a checked {@link TxnPlan} and builds its response. Each operation reads before the
 * position of the next change, so it sees the earlier operations.
 *
 * <p>Without a writer, it <i>replays</i> a plan that has been applied: the changes are already in
 * the history, and it only advances the position. Deduplication therefore stores no responses.
 */
public final class TxnRunner {
    /** Ends the reading of a response, which is then left to a replay. The writes continue. */
    public static final class ResponseOmittedException extends RuntimeException {
        private static final long serialVersionUID = 1;

        public ResponseOmittedException() {
            super(null, null, false, false);
        }
    }

    /** The heap for the records of one changed key, in addition to the copies of the key. */
    private static final int CHANGE_BYTES = 640;

    /** A deletion holds its key in the list of keys, the head, the change and the attachment. */
    private static final int KEY_COPIES = 5;

    /** A value that a put keeps is read, encoded, and written to RocksDB. */
    private static final int VALUE_COPIES = 3;

    private final MvccReader reader;
    private final MvccReader responseReader;
    private final @Nullable MvccWriter writer;
    private final LongConsumer responseBytes;
    private final LongConsumer changedBytes;
    private ChangePosition position;
    private boolean omitsResponse;
    private boolean hasUncountedEntry;

    /** Creates a runner for a replay, or for a plan without writes. */
    public TxnRunner(MvccReader reader, long revision, LongConsumer responseBytes) {
        this(reader, reader, null, revision, responseBytes, _ -> {});
    }

    /**
     * Creates a runner for one plan. Any limit may end it with an exception.
     *
     * @param responseReader reads the data that affects neither the writes nor the other limits. It
     *     may throw {@link ResponseOmittedException}, also on only some replicas.
     * @param revision the revision before the transaction
     * @param responseBytes is charged for the response, even if that is omitted
     * @param changedBytes is charged for the memory of deletions and of values that puts keep
     */
    public TxnRunner(
            MvccReader reader,
            MvccReader responseReader,
            @Nullable MvccWriter writer,
            long revision,
            LongConsumer responseBytes,
            LongConsumer changedBytes) {
        this.reader = reader;
        this.responseReader = responseReader;
        this.writer = writer;
        this.responseBytes = responseBytes;
        this.changedBytes = changedBytes;
        this.position = ChangePosition.after(revision);
    }

    /** Returns the memory that the deletion of a key takes until it is committed. */
    public static long costOfDeleting(ByteString key) {
        return CHANGE_BYTES + (long) KEY_COPIES * key.size();
    }

    /** Returns the revision of the key space after the operations so far. */
    public long revision() {
        return position.ordinal() > 0 ? position.revision() : position.revision() - 1;
    }

    /** Executes all writes. Returns null if the response is omitted. */
    public @Nullable KeySpaceResponse run(KeySpaceRequest request, TxnPlan plan) {
        KeySpaceResponse.Builder response =
                KeySpaceResponse.newBuilder().setReplayRevision(revision());
        if (request.hasPut()) {
            response.setPut(put(request.getPut()));
        } else if (request.hasDeleteRange()) {
            response.setDeleteRange(delete(request.getDeleteRange()));
        } else {
            response.setTxn(txn(plan));
        }
        return omitsResponse ? null : response.setRevision(revision()).build();
    }

    private TxnResponse.Builder txn(TxnPlan plan) {
        var response =
                TxnResponse.newBuilder()
                        .setHeader(ResponseHeader.getDefaultInstance())
                        .setSucceeded(plan.succeeded());
        Iterator<TxnPlan> nested = plan.nested().iterator();
        for (RequestOp operation : plan.operations()) {
            ResponseOp.Builder result = ResponseOp.newBuilder();
            switch (operation.getRequestCase()) {
                case REQUEST_RANGE -> range(operation.getRequestRange(), result);
                case REQUEST_PUT -> result.setResponsePut(put(operation.getRequestPut()));
                case REQUEST_DELETE_RANGE ->
                        result.setResponseDeleteRange(delete(operation.getRequestDeleteRange()));
                case REQUEST_TXN -> result.setResponseTxn(txn(nested.next()));
                case REQUEST_NOT_SET -> {}
            }
            response.addResponses(result);
        }
        return response;
    }

    private void range(RangeRequest request, ResponseOp.Builder result) {
        // A lock asks for its holder, behind any number of deleted keys. Such a response is small,
        // so applying need not scan for its size.
        boolean isSmall = request.getCountOnly() || (request.getLimit() == 1 && !hasUncountedEntry);
        if (writer != null && isSmall) {
            hasUncountedEntry |= !request.getCountOnly();
            read(() ->
                    result.setResponseRange(
                            new RangeQuery(responseReader, request, _ -> {})
                                    .run(position)
                                    .setHeader(header())));
        } else {
            RangeQuery query = new RangeQuery(reader, request, responseBytes).select(position);
            read(() -> result.setResponseRange(query.response(responseReader).setHeader(header())));
        }
    }

    private PutResponse.Builder put(PutRequest request) {
        PutResponse.Builder response = PutResponse.newBuilder();
        KeyVersion previous =
                request.getPrevKv() || request.getIgnoreValue() || request.getIgnoreLease()
                        ? reader.get(request.getKey(), position)
                        : null;
        if (previous != null && request.getPrevKv()) {
            addToResponse(previous, response::setPrevKv);
        }
        if (previous != null && request.getIgnoreValue()) {
            changedBytes.accept((long) VALUE_COPIES * previous.change().getValueSize());
        }
        if (writer != null) {
            writer.put(
                    position,
                    request.getKey(),
                    previous != null && request.getIgnoreValue()
                            ? reader.value(previous)
                            : request.getValue(),
                    previous != null && request.getIgnoreLease()
                            ? previous.change().getLease()
                            : request.getLease());
        }
        position = position.next();
        return response.setHeader(header());
    }

    private DeleteRangeResponse.Builder delete(DeleteRangeRequest request) {
        var response = DeleteRangeResponse.newBuilder();
        List<KeyVersion> deleted = new ArrayList<>(); // a scan must not write
        ChangePosition next = position;
        reader.scan(
                request.getKey(),
                request.getRangeEnd(),
                position,
                each -> {
                    changedBytes.accept(costOfDeleting(each.key()));
                    if (writer != null) {
                        deleted.add(each);
                    }
                    if (request.getPrevKv()) {
                        addToResponse(each, response::addPrevKvs);
                    }
                    response.setDeleted(response.getDeleted() + 1);
                    position = position.next();
                    return true;
                });
        for (KeyVersion each : deleted) {
            Objects.requireNonNull(writer).delete(next, each);
            next = next.next();
        }
        return response.setHeader(header());
    }

    private void addToResponse(KeyVersion version, Consumer<KeyValue> response) {
        responseBytes.accept(version.sizeBytes(true));
        read(() -> response.accept(responseReader.keyValue(version)));
    }

    /** Runs a read that only the response needs. */
    private void read(Runnable read) {
        if (!omitsResponse) {
            try {
                responseReader.checkLimit();
                read.run();
            } catch (ResponseOmittedException _) {
                omitsResponse = true;
            }
        }
    }

    private ResponseHeader header() {
        return ResponseHeader.newBuilder().setRevision(revision()).build();
    }
}
