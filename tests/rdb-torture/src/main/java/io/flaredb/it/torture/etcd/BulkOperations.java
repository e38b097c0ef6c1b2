package io.flaredb.it.torture.etcd;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.ResponseOp;
import io.flaredb.etcd.proto.TxnRequest;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.Collectors;

/**
 * Adds an operation on long keys to some transactions, so that faults also hit deletions that take
 * several log entries and responses that take several pages. The keys are outside the audited
 * range. They are written in groups, and any list must have whole groups.
 */
final class BulkOperations {
    private static final int GROUP_KEYS = 64;
    private static final String PADDING = "x".repeat(16_000);
    private static final ByteString START = ByteString.copyFromUtf8("m");
    private static final ByteString END = ByteString.copyFromUtf8("n");

    private BulkOperations() {}

    static void addTo(TxnRequest.Builder txn, SplittableRandom random) {
        switch (random.nextInt(6)) {
            case 0 ->
                    txn.addSuccessBuilder()
                            .getRequestDeleteRangeBuilder()
                            .setKey(START)
                            .setRangeEnd(END)
                            .setPrevKv(true);
            case 1 ->
                    txn.addSuccessBuilder()
                            .getRequestRangeBuilder()
                            .setKey(START)
                            .setRangeEnd(END)
                            .setSortOrder(RangeRequest.SortOrder.DESCEND);
            default -> {
                int group = random.nextInt(10);
                for (int i = 0; i < GROUP_KEYS; i++) {
                    txn.addSuccessBuilder()
                            .getRequestPutBuilder()
                            .setKey(ByteString.copyFromUtf8("m" + i + "/" + group + PADDING));
                }
            }
        }
    }

    /** Checks the result of the last added operation. */
    static void check(ResponseOp result) {
        List<KeyValue> entries =
                result.hasResponseRange()
                        ? result.getResponseRange().getKvsList()
                        : result.getResponseDeleteRange().getPrevKvsList();
        long count =
                result.getResponseRange().getCount() + result.getResponseDeleteRange().getDeleted();
        Map<Long, Long> groups =
                entries.stream()
                        .distinct()
                        .collect(
                                Collectors.groupingBy(
                                        KeyValue::getModRevision, Collectors.counting()));
        if (entries.size() != count
                || groups.values().stream().anyMatch(keys -> keys != GROUP_KEYS)) {
            throw new IllegalStateException(
                    "a list of %d keys has the groups %s".formatted(count, groups));
        }
    }
}
