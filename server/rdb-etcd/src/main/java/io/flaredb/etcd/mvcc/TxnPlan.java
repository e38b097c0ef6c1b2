package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * The branch that a transaction takes, with the plans of its nested transactions. As in etcd, every
 * comparison sees the state before the outermost transaction.
 */
public record TxnPlan(boolean succeeded, List<RequestOp> operations, List<TxnPlan> nested) {

    /** Evaluates the comparisons. A put or a deletion becomes a plan with one operation. */
    public static TxnPlan of(KeySpaceRequest request, MvccReader reader, long revision) {
        RequestOp.Builder operation = RequestOp.newBuilder();
        if (request.hasPut()) {
            operation.setRequestPut(request.getPut());
        } else if (request.hasDeleteRange()) {
            operation.setRequestDeleteRange(request.getDeleteRange());
        } else {
            return of(request.getTxn(), reader, ChangePosition.after(revision));
        }
        return new TxnPlan(true, List.of(operation.build()), List.of());
    }

    private static TxnPlan of(TxnRequest txn, MvccReader reader, ChangePosition before) {
        boolean succeeded = true;
        for (Compare compare : txn.getCompareList()) {
            succeeded = succeeded && holds(compare, reader, before);
        }
        List<RequestOp> operations = succeeded ? txn.getSuccessList() : txn.getFailureList();
        List<TxnPlan> nested = new ArrayList<>();
        for (RequestOp operation : operations) {
            if (operation.hasRequestTxn()) {
                nested.add(of(operation.getRequestTxn(), reader, before));
            }
        }
        return new TxnPlan(succeeded, operations, nested);
    }

    /** Visits the ranges, puts and deletions in the order of their execution. */
    public void forEachOperation(Consumer<RequestOp> action) {
        Iterator<TxnPlan> plans = nested.iterator();
        for (RequestOp operation : operations) {
            if (operation.hasRequestTxn()) {
                plans.next().forEachOperation(action);
            } else {
                action.accept(operation);
            }
        }
    }

    /**
     * Checks the revision that an operation requests, if it is a range.
     *
     * @param oldest the lowest revision that may be read
     * @throws EtcdException if it is compacted or in the future
     */
    public static void checkRevisionOf(RequestOp operation, long oldest, long current) {
        long revision = operation.getRequestRange().getRevision();
        if (revision != 0) {
            checkRevision(revision, oldest, current);
        }
    }

    /** Throws an {@link EtcdException} unless a revision is within the given ones. */
    public static void checkRevision(long revision, long oldest, long current) {
        EtcdError.FUTURE_REVISION.throwIf(revision > current);
        EtcdError.COMPACTED.throwIf(revision < oldest);
    }

    /**
     * A comparison must hold for every key of its range. An empty range counts as an absent key.
     */
    private static boolean holds(Compare compare, MvccReader reader, ChangePosition before) {
        var scan =
                new Predicate<KeyVersion>() {
                    boolean isEmpty = true;
                    boolean holds = true;

                    @Override
                    public boolean test(KeyVersion version) {
                        isEmpty = false;

                        holds = matches(compare, version, reader);
                        return holds;
                    }
                };
        reader.scan(compare.getKey(), compare.getRangeEnd(), before, scan);
        return scan.isEmpty
                ? compare.getTarget() != Compare.CompareTarget.VALUE
                        && matches(
                                compare,
                                new KeyVersion(compare.getKey(), KeyChange.getDefaultInstance()),
                                reader)
                : scan.holds;
    }

    private static boolean matches(Compare compare, KeyVersion version, MvccReader reader) {
        KeyChange change = version.change();
        int order =
                switch (compare.getTarget()) {
                    case VERSION -> Long.compare(change.getVersion(), compare.getVersion());
                    case CREATE ->
                            Long.compare(change.getCreateRevision(), compare.getCreateRevision());
                    case MOD -> Long.compare(change.getRevision(), compare.getModRevision());
                    case LEASE -> Long.compare(change.getLease(), compare.getLease());
                    case VALUE ->
                            ByteString.unsignedLexicographicalComparator()
                                    .compare(reader.value(version), compare.getValue());
                    case UNRECOGNIZED -> 0;
                };
        return switch (compare.getResult()) {
            case EQUAL -> order == 0;
            case NOT_EQUAL -> order != 0;
            case GREATER -> order > 0;
            case LESS -> order < 0;
            case UNRECOGNIZED -> true;
        };
    }
}
