package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.KeyValue;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawScanRequest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Implements the raw key-value operations for both remote and embedded backends. Thread-safe. */
public final class AsyncRawClient extends KeySpaceReader<Bytes, KeyValue> implements AsyncRawKv {

    public AsyncRawClient(KvSender kv, OperationRunner runner) {
        super(kv, runner, "raw_scan");
    }

    @Override
    public CompletableFuture<Void> put(Bytes key, Bytes value) {
        return runner.startWrite(
                "raw_put",
                casKey -> false,
                deadline -> {
                    ArgumentValidator.checkKey(key);
                    ArgumentValidator.checkValue(value);
                    return kv.write(
                            KvWrite.withoutResult(
                                    KvMethod.RAW_PUT,
                                    List.of(key),
                                    (region, id) ->
                                            RawPutRequest.newBuilder()
                                                    .setContext(region.context())
                                                    .setRequestId(id)
                                                    .setKey(toProto(key))
                                                    .setValue(toProto(value))
                                                    .build()),
                            deadline);
                });
    }

    @Override
    public CompletableFuture<Optional<Bytes>> get(Bytes key) {
        return runner.start(
                "raw_get",
                deadline -> {
                    ArgumentValidator.checkKey(key);
                    return kv.read(
                            KvMethod.RAW_GET,
                            key,
                            region ->
                                    RawGetRequest.newBuilder()
                                            .setContext(region.context())
                                            .setKey(toProto(key))
                                            .build(),
                            (region, response) ->
                                    response.hasValue()
                                            ? Optional.of(toBytes(response.getValue()))
                                            : Optional.empty(),
                            deadline);
                });
    }

    @Override
    public CompletableFuture<Void> delete(Bytes key) {
        return runner.startWrite(
                "raw_delete",
                casKey -> false,
                deadline -> {
                    ArgumentValidator.checkKey(key);
                    return kv.write(
                            KvWrite.withoutResult(
                                    KvMethod.RAW_DELETE,
                                    List.of(key),
                                    (region, id) ->
                                            RawDeleteRequest.newBuilder()
                                                    .setContext(region.context())
                                                    .setRequestId(id)
                                                    .setKey(toProto(key))
                                                    .build()),
                            deadline);
                });
    }

    @Override
    public CompletableFuture<Void> deleteRange(KeyRange range) {
        return runner.startWrite(
                "raw_delete_range",
                casKey -> false,
                deadline ->
                        new RangeDeleter(kv, KvMethod.RAW_DELETE_RANGE, deadline).delete(range));
    }

    @Override
    ScanPager.PageReader<KeyValue> pages(KvSender sender, ScanOptions options) {
        var request =
                RawScanRequest.newBuilder()
                        .setReverse(options.reverse())
                        .setKeysOnly(options.keysOnly());
        return ScanPager.scan(
                sender,
                request.build(),
                response ->
                        response.getEntriesList().stream().map(KvMessageMapper::toEntry).toList());
    }

    @Override
    public CompletableFuture<Long> count(KeyRange range) {
        return runner.start(
                "raw_count", deadline -> ScanPager.count(kv, KvMethod.RAW_COUNT, range, deadline));
    }

    @Override
    public CompletableFuture<Map<Bytes, Bytes>> batchGet(Collection<Bytes> keys) {
        return runner.start(
                "raw_batch_get",
                deadline ->
                        BatchReader.ofRawKeys(kv, deadline)
                                .read(keys, entry -> toBytes(entry.getValue())));
    }

    @Override
    public CompletableFuture<Void> batchPut(Map<Bytes, Bytes> entries) {
        return runner.startWrite(
                "raw_batch_put",
                casKey -> false,
                deadline -> {
                    List<KeyValue> batch = new ArrayList<>(entries.size());
                    long sizeBytes = 0;
                    for (Map.Entry<Bytes, Bytes> entry : entries.entrySet()) {
                        ArgumentValidator.checkKey(entry.getKey());
                        ArgumentValidator.checkValue(entry.getValue());
                        sizeBytes += entry.getKey().size() + entry.getValue().size();
                        batch.add(new KeyValue(entry.getKey(), entry.getValue()));
                    }
                    ArgumentValidator.checkBatch(batch.size(), sizeBytes);
                    return new BatchWriter(kv, deadline).putAll(batch);
                });
    }
}
