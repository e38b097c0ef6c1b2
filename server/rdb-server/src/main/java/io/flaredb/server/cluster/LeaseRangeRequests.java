package io.flaredb.server.cluster;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.operation.KeyPartitioner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseAddRangesRequest;
import io.flaredb.proto.kv.LeaseAddRangesResponse;
import io.flaredb.proto.kv.LeaseKeyRanges;
import io.flaredb.proto.kv.ScannedRange;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/** Makes the regions of leases list more key ranges. */
public final class LeaseRangeRequests {
    private final KvSender kv;
    private final Deadline deadline;

    public LeaseRangeRequests(KvSender kv, Deadline deadline) {
        this.kv = kv;
        this.deadline = deadline;
    }

    /**
     * Makes leases list more key ranges.
     *
     * @param onEnded receives leases that have ended. If there is one, others may lack their
     *     ranges.
     */
    public CompletableFuture<Void> addRanges(
            Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded) {
        return addRanges(List.copyOf(added.keySet()), added, onEnded);
    }

    private CompletableFuture<Void> addRanges(
            List<Bytes> ids, Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded) {
        return KeyPartitioner.group(kv, ids, Function.identity(), deadline)
                .thenCompose(groups ->
                        Futures.forEach(
                                groups,
                                group ->
                                        addInFirstRegion(group, added, onEnded)
                                                .thenCompose(moved ->
                                                        addRanges(moved, added, onEnded))));
    }

    /** Returns the leases that are not in the region of the first. */
    private CompletableFuture<List<Bytes>> addInFirstRegion(
            List<Bytes> ids, Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded) {
        Function<RegionRef, LeaseAddRangesRequest> build =
                region -> {
                    var request = LeaseAddRangesRequest.newBuilder().setContext(region.context());
                    ids.stream()
                            .filter(region.range()::contains)
                            .forEach(id ->
                                    request.addLeaseIds(toProto(id))
                                            .addRanges(
                                                    toMessage(
                                                            Objects.requireNonNull(
                                                                    added.get(id)))));
                    return request.build();
                };
        return kv.read(KvMethod.LEASE_ADD_RANGES, ids.getFirst(), build, Reply::new, deadline)
                .thenApply(reply -> {
                    if (!reply.response().getEndedLeaseId().isEmpty()) {
                        onEnded.accept(toBytes(reply.response().getEndedLeaseId()));
                    }
                    return ids.stream().filter(id -> !reply.region().range().contains(id)).toList();
                });
    }

    private record Reply(RegionRef region, LeaseAddRangesResponse response) {}

    private static LeaseKeyRanges toMessage(List<KeyRange> ranges) {
        var message = LeaseKeyRanges.newBuilder();
        ranges.forEach(range ->
                message.addRanges(
                        ScannedRange.newBuilder()
                                .setStartKey(KvMessageMapper.toProto(range.startInclusive()))
                                .setEndKey(KvMessageMapper.toProto(range.endExclusive()))));
        return message.build();
    }
}
