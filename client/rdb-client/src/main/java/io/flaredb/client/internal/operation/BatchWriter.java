package io.flaredb.client.internal.operation;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.KeyValue;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawBatchPutRequest;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Executes a validated batch write. A raw batch is split by region. A CAS batch goes to the region
 * of its lowest key, whose leader coordinates the others.
 */
public final class BatchWriter {
    private final KvSender kv;
    private final Deadline deadline;

    public BatchWriter(KvSender kv, Deadline deadline) {
        this.kv = kv;
        this.deadline = deadline;
    }

    /** Writes raw keys with one atomic write per region. A denied key fails all of them. */
    public CompletableFuture<Void> putAll(List<KeyValue> entries) {
        return KeyPartitioner.group(kv, entries, KeyValue::key, deadline)
                .thenCompose(groups ->
                        groups.size() <= 1
                                ? putGroups(groups)
                                : authorize(entries).thenCompose(_ -> putGroups(groups)));
    }

    private CompletableFuture<?> authorize(List<KeyValue> entries) {
        List<KeyValue> keys =
                Lists.transform(entries, entry -> new KeyValue(entry.key(), Bytes.EMPTY));
        return kv.authorize(
                KvMethod.RAW_BATCH_PUT,
                entries.getFirst().key(),
                () ->
                        RawBatchPutRequest.newBuilder()
                                .addAllEntries(Lists.transform(keys, KvMessageMapper::toProto))
                                .build(),
                deadline);
    }

    private CompletableFuture<Void> putGroups(List<List<KeyValue>> groups) {
        return MultiRegionWrite.all(groups.stream().map(this::putInRegion).toList());
    }

    private MultiRegionWrite.Part putInRegion(List<KeyValue> entries) {
        List<Bytes> keys = entries.stream().map(KeyValue::key).toList();
        var write =
                KvWrite.withoutResult(
                        KvMethod.RAW_BATCH_PUT,
                        keys,
                        (region, id) -> {
                            CrossRegionException.check(region, keys);
                            return RawBatchPutRequest.newBuilder()
                                    .setContext(region.context())
                                    .setRequestId(id)
                                    .addAllEntries(
                                            Lists.transform(entries, KvMessageMapper::toProto))
                                    .build();
                        });
        return MultiRegionWrite.Part.ofKeys(
                keys,
                MultiRegionWrite.resendAfterSplit(
                        kv, kv.write(write, deadline), () -> putAll(entries), deadline));
    }

    /**
     * Executes a CAS batch.
     *
     * @param keys the keys of the operations, in the same order
     */
    public CompletableFuture<CasBatchResponse> swapAll(
            List<Bytes> keys, List<CasOperation> operations) {
        var request = CasBatchRequest.newBuilder().addAllOperations(operations).build();
        return kv.write(
                KvMethod.CAS_BATCH,
                keys,
                request,
                response -> KvMessageMapper.toOutcome(keys, response),
                deadline);
    }
}
