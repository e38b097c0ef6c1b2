package io.flaredb.etcd.request;

import com.google.common.collect.Iterables;
import com.google.common.collect.Sets;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Validates requests in etcd's order. Methods throw {@link IllegalArgumentException} with its
 * texts.
 */
final class EtcdValidator {
    private static final int MAX_OPERATIONS = 128;
    private static final int MAX_WRITE_BYTES = 1_536 * 1_024;

    /** The keys that a list of operations may put, and the ranges that it may delete. */
    private record Writes(Set<ByteString> puts, List<DeleteRangeRequest> deletes) {
        void checkNotDeleted(ByteString key) {
            require(
                    deletes.stream().noneMatch(delete -> covers(delete, key)),
                    EtcdError.DUPLICATE_KEY);
        }
    }

    private EtcdValidator() {}

    static void checkWriteSize(int sizeBytes) {
        require(sizeBytes <= MAX_WRITE_BYTES, EtcdError.REQUEST_TOO_LARGE);
    }

    static void check(RangeRequest range) {
        require(!range.getKey().isEmpty(), EtcdError.EMPTY_KEY);
        require(
                range.getSortOrder() != RangeRequest.SortOrder.UNRECOGNIZED
                        && range.getSortTarget() != RangeRequest.SortTarget.UNRECOGNIZED,
                EtcdError.INVALID_SORT_OPTION);
    }

    static void check(PutRequest put) {
        require(!put.getKey().isEmpty(), EtcdError.EMPTY_KEY);
        require(!put.getIgnoreValue() || put.getValue().isEmpty(), EtcdError.VALUE_PROVIDED);
        require(!put.getIgnoreLease() || put.getLease() == 0, EtcdError.LEASE_PROVIDED);
    }

    static void check(DeleteRangeRequest delete) {
        require(!delete.getKey().isEmpty(), EtcdError.EMPTY_KEY);
    }

    static void check(TxnRequest txn) {
        checkOperations(txn, MAX_OPERATIONS);
        for (List<RequestOp> branch : List.of(txn.getSuccessList(), txn.getFailureList())) {
            if (branch.size() > 1 || (branch.size() == 1 && branch.getFirst().hasRequestTxn())) {
                var _ = checkOverlaps(branch);
            }
        }
    }

    private static void checkOperations(TxnRequest txn, int maxOperations) {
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
        Writes writes = new Writes(new HashSet<>(), new ArrayList<>());
        operations.stream()
                .filter(RequestOp::hasRequestDeleteRange)
                .forEach(each -> writes.deletes.add(each.getRequestDeleteRange()));
        for (RequestOp operation : operations) {
            if (operation.hasRequestTxn()) {
                Writes success = checkOverlaps(operation.getRequestTxn().getSuccessList());
                Writes failure = checkOverlaps(operation.getRequestTxn().getFailureList());
                Sets.union(success.puts, failure.puts).forEach(key -> addPut(writes, key));
                writes.deletes.addAll(success.deletes);
                writes.deletes.addAll(failure.deletes);
            }
        }
        operations.stream()
                .filter(RequestOp::hasRequestPut)
                .forEach(each -> addPut(writes, each.getRequestPut().getKey()));
        return writes;
    }

    private static void addPut(Writes writes, ByteString key) {
        require(writes.puts.add(key), EtcdError.DUPLICATE_KEY);
        writes.checkNotDeleted(key);
    }

    /** Here etcd treats a {@code range_end} of one zero byte as an ordinary key. */
    private static boolean covers(DeleteRangeRequest delete, ByteString key) {
        Comparator<ByteString> order = ByteString.unsignedLexicographicalComparator();
        return delete.getRangeEnd().isEmpty()
                ? delete.getKey().equals(key)
                : order.compare(delete.getKey(), key) <= 0
                        && order.compare(key, delete.getRangeEnd()) < 0;
    }

    private static void require(boolean condition, EtcdError error) {
        if (!condition) {
            throw new IllegalArgumentException(error.status().getDescription());
        }
    }
}
