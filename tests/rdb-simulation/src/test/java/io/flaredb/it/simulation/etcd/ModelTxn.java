package io.flaredb.it.simulation.etcd;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.DeleteRangeResponse;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.ResponseOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Executes one request of the KV service as etcd specifies it, without changing the model. */
final class ModelTxn {
    private final ModelState state;
    private final LongFunction<ModelRevision> history;

    /** The changes so far. */
    private final ModelRevision next;

    ModelTxn(ModelState state, LongFunction<ModelRevision> history) {
        this.state = state;
        this.history = history;
        this.next =
                new ModelRevision(
                        state.revision() + 1,
                        new TreeMap<>(state.current().keys()),
                        new ArrayList<>());
    }

    /** Returns the new revision, or the current one if nothing has changed. */
    ModelRevision result() {
        return next.events().isEmpty() ? state.current() : next;
    }

    Reply execute(Message request) {
        EtcdError error = findError(request);
        return error != null
                ? Reply.of(error)
                : Reply.of(
                        switch (request) {
                            case RangeRequest range -> range(range);
                            case PutRequest put -> put(put);
                            case DeleteRangeRequest deletion -> delete(deletion);
                            default ->
                                    txn((TxnRequest) request).toBuilder()
                                            .setHeader(header())
                                            .build();
                        });
    }

    private @Nullable EtcdError findError(Message request) {
        for (Message operation : flatten(request).toList()) {
            if (operation instanceof PutRequest put) {
                if (lacksLease(put)) {
                    return EtcdError.LEASE_NOT_FOUND;
                }
                if ((put.getIgnoreValue() || put.getIgnoreLease()) && find(put.getKey()) == null) {
                    return EtcdError.KEY_NOT_FOUND;
                }
            }
            if (operation instanceof RangeRequest range && range.getRevision() > 0) {
                if (range.getRevision() > state.revision()) {
                    return EtcdError.FUTURE_REVISION;
                }
                if (range.getRevision() < state.compactRevision()) {
                    return EtcdError.COMPACTED;
                }
            }
        }
        return null;
    }

    private boolean lacksLease(PutRequest put) {
        return put.getLease() != 0 && !state.leases().containsKey(put.getLease());
    }

    private Stream<Message> flatten(Message request) {
        return request instanceof TxnRequest txn
                ? branchOf(txn).stream()
                        .flatMap(each ->
                                flatten((Message) each.getAllFields().values().iterator().next()))
                : Stream.of(request);
    }

    private List<RequestOp> branchOf(TxnRequest txn) {
        return succeeds(txn) ? txn.getSuccessList() : txn.getFailureList();
    }

    /** Even the comparisons of a nested transaction see none of the changes. */
    private boolean succeeds(TxnRequest txn) {
        return txn.getCompareList().stream()
                .allMatch(compare -> {
                    List<KeyValue> entries =
                            state.current().select(compare.getKey(), compare.getRangeEnd());
                    return entries.isEmpty()
                            ? compare.getTarget() != Compare.CompareTarget.VALUE
                                    && holds(compare, KeyValue.getDefaultInstance())
                            : entries.stream().allMatch(each -> holds(compare, each));
                });
    }

    private static boolean holds(Compare compare, KeyValue entry) {
        int order =
                switch (compare.getTarget()) {
                    case VERSION -> Long.compare(entry.getVersion(), compare.getVersion());
                    case CREATE ->
                            Long.compare(entry.getCreateRevision(), compare.getCreateRevision());
                    case MOD -> Long.compare(entry.getModRevision(), compare.getModRevision());
                    case LEASE -> Long.compare(entry.getLease(), compare.getLease());
                    case VALUE, UNRECOGNIZED ->
                            entry.getValue()
                                    .toStringUtf8()
                                    .compareTo(compare.getValue().toStringUtf8());
                };
        return switch (compare.getResult()) {
            case EQUAL -> order == 0;
            case GREATER -> order > 0;
            case LESS -> order < 0;
            case NOT_EQUAL, UNRECOGNIZED -> order != 0;
        };
    }

    private TxnResponse txn(TxnRequest txn) {
        var response =
                TxnResponse.newBuilder().setHeader(Reply.header(0)).setSucceeded(succeeds(txn));
        for (RequestOp operation : branchOf(txn)) {
            ResponseOp.Builder result = response.addResponsesBuilder();
            switch (operation.getRequestCase()) {
                case REQUEST_RANGE -> result.setResponseRange(range(operation.getRequestRange()));
                case REQUEST_PUT -> result.setResponsePut(put(operation.getRequestPut()));
                case REQUEST_DELETE_RANGE ->
                        result.setResponseDeleteRange(delete(operation.getRequestDeleteRange()));
                case REQUEST_TXN, REQUEST_NOT_SET ->
                        result.setResponseTxn(txn(operation.getRequestTxn()));
            }
        }
        return response.build();
    }

    private RangeResponse range(RangeRequest range) {
        List<KeyValue> all =
                (range.getRevision() > 0 ? history.apply(range.getRevision()) : next)
                        .select(range.getKey(), range.getRangeEnd());
        var response = RangeResponse.newBuilder().setHeader(header()).setCount(all.size());
        if (range.getCountOnly()) {
            return response.build();
        }
        List<KeyValue> matches =
                all.stream()
                        .filter(each ->
                                isBetween(
                                        each.getModRevision(),
                                        range.getMinModRevision(),
                                        range.getMaxModRevision()))
                        .filter(each ->
                                isBetween(
                                        each.getCreateRevision(),
                                        range.getMinCreateRevision(),
                                        range.getMaxCreateRevision()))
                        .sorted(orderOf(range))
                        .toList();
        matches.stream()
                .limit(range.getLimit() > 0 ? range.getLimit() : Long.MAX_VALUE)
                .map(each -> range.getKeysOnly() ? each.toBuilder().clearValue().build() : each)
                .forEach(response::addKvs);
        return response.setMore(response.getKvsCount() < matches.size()).build();
    }

    private static boolean isBetween(long revision, long min, long max) {
        return revision >= min && (max == 0 || revision <= max);
    }

    private static Comparator<KeyValue> orderOf(RangeRequest range) {
        Comparator<KeyValue> order =
                switch (range.getSortTarget()) {
                    case KEY, UNRECOGNIZED ->
                            Comparator.comparing(each -> each.getKey().toStringUtf8());
                    case VERSION -> Comparator.comparingLong(KeyValue::getVersion);
                    case CREATE -> Comparator.comparingLong(KeyValue::getCreateRevision);
                    case MOD -> Comparator.comparingLong(KeyValue::getModRevision);
                    case VALUE ->
                            Comparator.comparing(
                                    KeyValue::getValue,
                                    ByteString.unsignedLexicographicalComparator());
                };
        return range.getSortOrder() == RangeRequest.SortOrder.DESCEND ? order.reversed() : order;
    }

    private PutResponse put(PutRequest put) {
        KeyValue previous = find(put.getKey());
        KeyValue base =
                previous != null
                        ? previous
                        : KeyValue.newBuilder()
                                .setKey(put.getKey())
                                .setCreateRevision(next.number())
                                .build();
        KeyValue entry =
                base.toBuilder()
                        .setModRevision(next.number())
                        .setVersion(base.getVersion() + 1)
                        .setValue(put.getIgnoreValue() ? base.getValue() : put.getValue())
                        .setLease(put.getIgnoreLease() ? base.getLease() : put.getLease())
                        .build();
        var event = Event.newBuilder().setKv(entry);
        var response = PutResponse.newBuilder();
        if (previous != null) {
            event.setPrevKv(previous);
            if (put.getPrevKv()) {
                response.setPrevKv(previous);
            }
        }
        next.keys().put(put.getKey().toStringUtf8(), entry);
        next.events().add(event.build());
        return response.setHeader(header()).build();
    }

    private DeleteRangeResponse delete(DeleteRangeRequest deletion) {
        List<KeyValue> entries = next.select(deletion.getKey(), deletion.getRangeEnd());
        entries.forEach(each -> delete(each.getKey()));
        return DeleteRangeResponse.newBuilder()
                .setHeader(header())
                .setDeleted(entries.size())
                .addAllPrevKvs(deletion.getPrevKv() ? entries : List.of())
                .build();
    }

    /** Deletes a key that exists. */
    void delete(ByteString key) {
        next.events()
                .add(
                        Event.newBuilder()
                                .setType(Event.EventType.DELETE)
                                .setKv(
                                        KeyValue.newBuilder()
                                                .setKey(key)
                                                .setModRevision(next.number()))
                                .setPrevKv(next.keys().remove(key.toStringUtf8()))
                                .build());
    }

    private @Nullable KeyValue find(ByteString key) {
        return next.keys().get(key.toStringUtf8());
    }

    private ResponseHeader header() {
        return Reply.header(result().number());
    }
}
