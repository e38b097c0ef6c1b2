package io.flaredb.etcd.request;

import com.google.common.collect.Iterables;
import com.google.common.collect.Sets;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.grpc.Status;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Validates requests in etcd's order. Methods throw {@link IllegalArgumentException} with its
 * texts.
 */
public final class EtcdValidator {

    /** The keys that a list of operations may put, and the ranges that it may delete. */
    private record Writes(Set<Bytes> puts, KeyRangeSet deletes) {}

    private EtcdValidator() {}

    static void checkWriteSize(int sizeBytes) {
        require(sizeBytes <= Payloads.MAX_WRITE_BYTES, EtcdError.REQUEST_TOO_LARGE);
    }

    static void check(RangeRequest range) {
        require(!range.getKey().isEmpty(), EtcdError.EMPTY_KEY);
        require(
                range.getSortOrder() != RangeRequest.SortOrder.UNRECOGNIZED
                        && range.getSortTarget() != RangeRequest.SortTarget.UNRECOGNIZED,
                EtcdError.INVALID_SORT_OPTION);
    }

    /** Throws an {@link EtcdException} unless etcd's RangeStream accepts a request. */
    public static void checkStream(RangeRequest range) {
        try {
            check(range);
        } catch (IllegalArgumentException e) {
            throw new EtcdException(Status.INVALID_ARGUMENT, e.getMessage());
        }
        boolean isSorted =
                range.getSortOrder() != RangeRequest.SortOrder.NONE
                        && (range.getSortOrder() != RangeRequest.SortOrder.ASCEND
                                || range.getSortTarget() != RangeRequest.SortTarget.KEY);
        if (isSorted || RangeQuery.hasFilter(range)) {
            throw new EtcdException(
                    Status.UNIMPLEMENTED,
                    "RangeStream does not support "
                            + (isSorted ? "custom sort orders" : "revision filters"));
        }
    }

    static void check(PutRequest put) {
        require(!put.getKey().isEmpty(), EtcdError.EMPTY_KEY);
        require(!put.getIgnoreValue() || put.getValue().isEmpty(), EtcdError.VALUE_PROVIDED);
        require(!put.getIgnoreLease() || put.getLease() == 0, EtcdError.LEASE_PROVIDED);
        KeySpaceLayout.checkKeyLength(put.getKey());
    }

    static void check(DeleteRangeRequest delete) {
        require(!delete.getKey().isEmpty(), EtcdError.EMPTY_KEY);
    }

    static void check(TxnRequest txn) {
        checkOperations(txn, EtcdRequestLimits.MAX.txnOperations());
        for (List<RequestOp> branch : List.of(txn.getSuccessList(), txn.getFailureList())) {
            if (branch.size() > 1 || (branch.size() == 1 && branch.getFirst().hasRequestTxn())) {
                checkOverlaps(branch);
            }
        }
    }

    static void checkOperations(TxnRequest txn, int maxOperations) {
        int count =
                Math.max(
                        txn.getCompareCount(),
                        Math.max(txn.getSuccessCount(), txn.getFailureCount()));
        require(count <= maxOperations, EtcdError.TOO_MANY_OPERATIONS);
        txn.getCompareList()
                .forEach(compare -> require(!compare.getKey().isEmpty(), EtcdError.EMPTY_KEY));
        for (RequestOp operation : Iterables.concat(txn.getSuccessList(), txn.getFailureList())) {
            switch (operation.getRequestCase()) {
                case REQUEST_RANGE -> check(operation.getRequestRange());
                case REQUEST_PUT -> check(operation.getRequestPut());
                case REQUEST_DELETE_RANGE -> check(operation.getRequestDeleteRange());
                case REQUEST_TXN ->
                        checkOperations(operation.getRequestTxn(), maxOperations - count);
                case REQUEST_NOT_SET -> require(false, EtcdError.KEY_NOT_FOUND);
            }
        }
    }

    /**
     * Rejects a key that is put twice, or put and deleted. Like etcd, it accepts a put that a later
     * nested transaction deletes.
     */
    private static Writes checkOverlaps(List<RequestOp> operations) {
        Writes writes = new Writes(new HashSet<>(), new KeyRangeSet());
        operations.stream()
                .filter(RequestOp::hasRequestDeleteRange)
                .forEach(each -> writes.deletes.add(rangeOf(each.getRequestDeleteRange())));
        for (RequestOp operation : operations) {
            if (operation.hasRequestTxn()) {
                Writes success = checkOverlaps(operation.getRequestTxn().getSuccessList());
                Writes failure = checkOverlaps(operation.getRequestTxn().getFailureList());
                Sets.union(success.puts, failure.puts).forEach(key -> addPut(writes, key));
                success.deletes.ranges().forEach(writes.deletes::add);
                failure.deletes.ranges().forEach(writes.deletes::add);
            }
        }
        operations.stream()
                .filter(RequestOp::hasRequestPut)
                .forEach(each ->
                        addPut(writes, Bytes.wrap(each.getRequestPut().getKey().toByteArray())));
        return writes;
    }

    private static void addPut(Writes writes, Bytes key) {
        require(writes.puts.add(key) && !writes.deletes.contains(key), EtcdError.DUPLICATE_KEY);
    }

    /** Here etcd treats a {@code range_end} of one zero byte as an ordinary key. */
    private static KeyRange rangeOf(DeleteRangeRequest delete) {
        KeyRange range = KeySpaceLayout.rangeOf(delete.getKey(), delete.getRangeEnd());
        return range.endExclusive().isEmpty()
                ? new KeyRange(range.startInclusive(), range.startInclusive())
                : range;
    }

    private static void require(boolean condition, EtcdError error) {
        if (!condition) {
            throw new IllegalArgumentException(error.status().getDescription());
        }
    }
}
