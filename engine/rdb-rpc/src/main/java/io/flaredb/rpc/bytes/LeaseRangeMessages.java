package io.flaredb.rpc.bytes;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.LeaseKeyRanges;
import io.flaredb.proto.kv.LeaseStatus;
import java.util.List;

/** Converts the key ranges of a lease to and from their message. */
public final class LeaseRangeMessages {
    private LeaseRangeMessages() {}

    public static LeaseKeyRanges toProto(List<KeyRange> ranges) {
        var message = LeaseKeyRanges.newBuilder();
        ranges.forEach(range ->
                message.addRangesBuilder()
                        .setStartKey(ByteStrings.toProto(range.startInclusive()))
                        .setEndKey(ByteStrings.toProto(range.endExclusive())));
        return message.build();
    }

    /**
     * Returns the ranges of a lease whose status was read with them. An earlier release has none.
     */
    public static List<KeyRange> rangesOf(LeaseStatus status) {
        return status.hasKeyRanges()
                ? status.getKeyRanges().getRangesList().stream()
                        .map(range -> ByteStrings.toRange(range.getStartKey(), range.getEndKey()))
                        .toList()
                : List.of(KeyRange.ALL);
    }
}
