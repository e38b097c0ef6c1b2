package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.DeleteRangeResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Executes one range delete as one idempotent write per region.
 *
 * <p>The bounds of a part are fixed before its first attempt, so a request ID always identifies the
 * same deletion. If the region turns out to be smaller, the part is split again, unless it has been
 * applied.
 */
public final class RangeDeleter {
    /** Limits the load of one deletion on the stores. The remaining parts wait for a free slot. */
    static final int MAX_CONCURRENT_REGIONS = 16;

    private final KvSender kv;
    private final KvMethod<DeleteRangeRequest, DeleteRangeResponse> method;
    private final Deadline deadline;

    public RangeDeleter(
            KvSender kv,
            KvMethod<DeleteRangeRequest, DeleteRangeResponse> method,
            Deadline deadline) {
        this.kv = kv;
        this.method = method;
        this.deadline = deadline;
    }

    /**
     * Locates all regions and authorizes the range before the first write, so a failed lookup or a
     * denial deletes nothing.
     */
    public CompletableFuture<Void> delete(KeyRange range) {
        ArgumentValidator.checkRange(range);
        return KeyPartitioner.split(kv, range, deadline)
                .thenCompose(parts ->
                        parts.size() <= 1
                                ? deleteAll(parts)
                                : kv.authorize(
                                                method,
                                                range.startInclusive(),
                                                () ->
                                                        KvMessageMapper.withRange(
                                                                method,
                                                                DeleteRangeRequest
                                                                        .getDefaultInstance(),
                                                                range),
                                                deadline)
                                        .thenCompose(_ -> deleteAll(parts)));
    }

    private CompletableFuture<Void> deleteAll(List<KeyRange> ranges) {
        List<MultiRegionWrite.Part> parts =
                ranges.stream()
                        .map(range ->
                                MultiRegionWrite.Part.ofRange(range, new CompletableFuture<>()))
                        .toList();
        Queue<MultiRegionWrite.Part> waiting = new ConcurrentLinkedQueue<>(parts);
        for (int slot = 0; slot < MAX_CONCURRENT_REGIONS; slot++) {
            drain(waiting);
        }
        return MultiRegionWrite.all(parts);
    }

    /**
     * Deletes waiting parts one at a time. Loops instead of recursing if parts fail immediately.
     */
    private void drain(Queue<MultiRegionWrite.Part> waiting) {
        for (MultiRegionWrite.Part part = waiting.poll(); part != null; part = waiting.poll()) {
            CompletableFuture<Void> write = start(part);
            if (!write.isDone()) {
                write.whenComplete((done, error) -> drain(waiting));
                return;
            }
        }
    }

    private CompletableFuture<Void> start(MultiRegionWrite.Part part) {
        return Futures.relay(
                Futures.started(() -> deleteInRegion(part.ranges().get(0))),
                Runnable::run,
                part.write());
    }

    private CompletableFuture<Void> deleteInRegion(KeyRange range) {
        CompletableFuture<Void> write =
                kv.write(
                        KvWrite.withoutResult(
                                method,
                                List.of(range.startInclusive()),
                                (region, id) -> request(range, region, id)),
                        deadline);
        return MultiRegionWrite.resendAfterSplit(kv, write, () -> delete(range), deadline);
    }

    private static DeleteRangeRequest request(KeyRange range, RegionRef region, RequestId id) {
        CrossRegionException.check(region, range);
        return DeleteRangeRequest.newBuilder()
                .setContext(region.context())
                .setRequestId(id)
                .setStartKey(toProto(range.startInclusive()))
                .setEndKey(toProto(range.endExclusive()))
                .build();
    }
}
