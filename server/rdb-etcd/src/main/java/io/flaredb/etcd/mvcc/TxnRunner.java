package io.flaredb.etcd.mvcc;

import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.DeleteRangeResponse;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.ResponseOp;
import io.flaredb.etcd.proto.TxnResponse;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Executes a checked {@link TxnPlan} and builds its response. Each operation reads before the
 * position of the next change, so it sees the earlier operations.
 *
 * <p>Without a writer, it <i>replays</i> a plan that has been applied: the changes are already in
 * the history, and it only advances the position. Deduplication therefore stores no responses.
 */
public final class TxnRunner {
    private final MvccReader reader;
    private final @Nullable MvccWriter writer;
    private final ReadBudget budget;
    private ChangePosition position;
    private boolean exceededBudget;

    /**
     * Creates a runner for one plan.
     *
     * @param revision the revision before the transaction
     */
    public TxnRunner(
            MvccReader reader, @Nullable MvccWriter writer, long revision, ReadBudget budget) {
        this.reader = reader;
        this.writer = writer;
        this.budget = budget;
        this.position = ChangePosition.after(revision);
    }

    /** Returns the revision of the key space after the operations so far. */
    public long revision() {
        return position.ordinal() > 0 ? position.revision() : position.revision() - 1;
    }

    /** Executes all writes. Returns null if the response would exceed the budget. */
    public @Nullable KeySpaceResponse run(KeySpaceRequest request, TxnPlan plan) {
        KeySpaceResponse.Builder response = KeySpaceResponse.newBuilder();
        if (request.hasPut()) {
            response.setPut(put(request.getPut()));
        } else if (request.hasDeleteRange()) {
            response.setDeleteRange(delete(request.getDeleteRange()));
        } else {
            response.setTxn(txn(plan));
        }
        return exceededBudget ? null : response.setRevision(revision()).build();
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
                case REQUEST_RANGE ->
                        read(() -> result.setResponseRange(range(operation.getRequestRange())));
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

    private RangeResponse.Builder range(RangeRequest request) {
        if (writer != null
                && request.getRevision() > 0) { // the budget does not count steps into the past
            throw new ReadBudget.ExceededException();
        }
        return new RangeQuery(reader, request, budget).run(position).setHeader(header());
    }

    private PutResponse.Builder put(PutRequest request) {
        PutResponse.Builder response = PutResponse.newBuilder();
        KeyVersion previous =
                request.getPrevKv() || request.getIgnoreValue() || request.getIgnoreLease()
                        ? reader.get(request.getKey(), position)
                        : null;
        if (previous != null && request.getPrevKv()) {
            read(() -> response.setPrevKv(returned(previous)));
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
        List<KeyVersion> deleted = new ArrayList<>();
        reader.scan(
                request.getKey(),
                request.getRangeEnd(),
                position,
                ReadBudget.unlimited(),
                deleted::add);
        var response = DeleteRangeResponse.newBuilder().setDeleted(deleted.size());
        if (request.getPrevKv()) {
            read(() -> deleted.forEach(each -> response.addPrevKvs(returned(each))));
        }
        for (KeyVersion each : deleted) {
            if (writer != null) {
                writer.delete(position, each);
            }
            position = position.next();
        }
        return response.setHeader(header());
    }

    private KeyValue returned(KeyVersion version) {
        budget.chargeBytes(version.sizeBytes(true));
        return reader.keyValue(version);
    }

    /** Runs a read that only the response needs. */
    private void read(Runnable read) {
        if (!exceededBudget) {
            try {
                read.run();
            } catch (ReadBudget.ExceededException _) {
                exceededBudget = true;
            }
        }
    }

    private ResponseHeader header() {
        return ResponseHeader.newBuilder().setRevision(revision()).build();
    }
}
