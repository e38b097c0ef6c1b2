package io.flaredb.it.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/** Generates etcd requests on a few keys and leases, including invalid ones. */
final class RandomRequests {
    /** At most 12, because Go sorts longer slices with an unstable algorithm. */
    private static final List<String> KEYS =
            List.of("\0", "a", "a\0", "a/1", "a/2", "b", "ba", "c", "\u00ff");

    private static final int LEASES = 3;

    private final RandomGenerator random;
    private final LongSupplier currentRevision;

    private boolean omitsRevisionsInTransactions;

    RandomRequests(RandomGenerator random, LongSupplier currentRevision) {
        this.random = random;
        this.currentRevision = currentRevision;
    }

    boolean oneIn(int times) {
        return random.nextInt(times) == 0;
    }

    ByteString key() {
        return copyFromUtf8(KEYS.get(random.nextInt(KEYS.size())));
    }

    private ByteString keyOrEmpty() {
        return oneIn(100) ? ByteString.EMPTY : key();
    }

    private ByteString rangeEnd(int rarity) {
        return oneIn(rarity) ? (oneIn(3) ? copyFromUtf8("\0") : key()) : ByteString.EMPTY;
    }

    private ByteString value() {
        return copyFromUtf8(List.of("", "x", "y", "xy").get(random.nextInt(4)));
    }

    long lease() {
        return 1L + random.nextInt(LEASES);
    }

    /** Returns a recent revision, which may be compacted or in the future. */
    long revision() {
        return Math.max(-1, currentRevision.getAsLong() + 1 - random.nextInt(30));
    }

    private long sometimesRevision(int rarity) {
        return oneIn(rarity) ? revision() : 0;
    }

    RangeRequest range() {
        return RangeRequest.newBuilder()
                .setKey(keyOrEmpty())
                .setRangeEnd(oneIn(4) ? ByteString.EMPTY : rangeEnd(1))
                .setLimit(oneIn(2) ? random.nextInt(-1, 4) : 0)
                .setRevision(sometimesRevision(4))
                .setSortOrderValue(random.nextInt(3))
                .setSortTargetValue(oneIn(2) ? random.nextInt(5) : 0)
                .setSerializable(oneIn(4))
                .setKeysOnly(oneIn(5))
                .setCountOnly(oneIn(10))
                .setMinModRevision(sometimesRevision(10))
                .setMaxModRevision(sometimesRevision(10))
                .setMinCreateRevision(sometimesRevision(10))
                .setMaxCreateRevision(sometimesRevision(10))
                .build();
    }

    /** With a sort target but no order, etcd resumes and counts after the wrong key. */
    RangeRequest streamedRange() {
        RangeRequest.Builder range = range().toBuilder();
        if (!oneIn(4)) {
            range.clearSortOrder();
        }
        return (range.getSortOrderValue() == 0 ? range.clearSortTarget() : range).build();
    }

    PutRequest put() {
        return PutRequest.newBuilder()
                .setKey(keyOrEmpty())
                .setValue(value())
                .setLease(oneIn(5) ? lease() : 0)
                .setPrevKv(oneIn(2))
                .setIgnoreValue(oneIn(15))
                .setIgnoreLease(oneIn(10))
                .build();
    }

    DeleteRangeRequest delete() {
        return DeleteRangeRequest.newBuilder()
                .setKey(keyOrEmpty())
                .setRangeEnd(rangeEnd(4))
                .setPrevKv(oneIn(2))
                .build();
    }

    /**
     * If a range fails a transaction on one etcd member, the others skip the range and apply it.
     */
    void omitRevisionsInTransactions() {
        omitsRevisionsInTransactions = true;
    }

    private RangeRequest nestedRange() {
        return omitsRevisionsInTransactions ? range().toBuilder().clearRevision().build() : range();
    }

    /** etcd crashes if a put keeps the value or lease of a key that its transaction has deleted. */
    TxnRequest txn() {
        return txn(2, !oneIn(3));
    }

    private TxnRequest txn(int depth, boolean mayDelete) {
        TxnRequest.Builder txn = TxnRequest.newBuilder();
        for (int i = random.nextInt(3); i > 0; i--) {
            txn.addCompare(compare());
        }
        for (int i = random.nextInt(4); i > 0; i--) {
            txn.addSuccess(operation(depth, mayDelete));
        }
        for (int i = random.nextInt(4); i > 0; i--) {
            txn.addFailure(operation(depth, mayDelete));
        }
        return txn.build();
    }

    private Compare compare() {
        Compare.Builder compare =
                Compare.newBuilder()
                        .setKey(keyOrEmpty())
                        .setRangeEnd(rangeEnd(4))
                        .setResultValue(random.nextInt(4));
        int target = random.nextInt(5);
        switch (oneIn(10) ? random.nextInt(5) : target) {
            case 0 -> compare.setVersion(random.nextInt(3));
            case 1 -> compare.setCreateRevision(sometimesRevision(2));
            case 2 -> compare.setModRevision(sometimesRevision(2));
            case 3 -> compare.setValue(value());
            default -> compare.setLease(lease() - 1);
        }
        return compare.setTargetValue(target).build();
    }

    private RequestOp.Builder operation(int depth, boolean mayDelete) {
        RequestOp.Builder operation = RequestOp.newBuilder();
        return switch (random.nextInt(depth > 0 ? 7 : 6)) {
            case 0, 1 -> operation.setRequestRange(nestedRange());
            case 2, 3, 4 ->
                    operation.setRequestPut(
                            mayDelete
                                    ? put().toBuilder()
                                            .clearIgnoreValue()
                                            .clearIgnoreLease()
                                            .build()
                                    : put());
            case 5 ->
                    mayDelete
                            ? operation.setRequestDeleteRange(delete())
                            : operation.setRequestRange(nestedRange());
            default -> operation.setRequestTxn(txn(depth - 1, mayDelete));
        };
    }

    /** Returns a watch whose range contains its key, and which has at most one filter. */
    WatchCreateRequest watch() {
        ByteString key = key();
        ByteString end = rangeEnd(2);
        boolean isBelowKey = ByteString.unsignedLexicographicalComparator().compare(end, key) <= 0;
        WatchCreateRequest.Builder watch =
                WatchCreateRequest.newBuilder()
                        .setKey(key)
                        .setRangeEnd(!end.isEmpty() && isBelowKey ? copyFromUtf8("\0") : end)
                        .setStartRevision(Math.max(0, oneIn(3) ? 0 : revision()))
                        .setPrevKv(oneIn(2));
        return (oneIn(3) ? watch.addFiltersValue(random.nextInt(2)) : watch).build();
    }
}
