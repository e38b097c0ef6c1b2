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
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawDeleteRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawPutRequest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** Implements the raw key-value operations for both remote and embedded backends. Thread-safe. */
public final class AsyncRawClient implements AsyncRawKv {
    private final KvSender kv;
    private final OperationRunner runner;
    private final RangeScanner<KeyValue> scanner;

    public AsyncRawClient(KvSender kv, OperationRunner runner) {
        this.kv = kv;
        this.runner = runner;
        this.scanner =
                new RangeScanner<>(
                        runner,
                        "raw_scan",
                        options ->
                                ScanPager.rawPages(
                                        kv,
                                        options.reverse(),
                                        options.keysOnly(),
                                        KvMessageMapper::toEntry));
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
    public CompletableFuture<List<KeyValue>> scan(KeyRange range, int limit) {
        return scanner.scan(range, limit);
    }

    @Override
    public CompletableFuture<List<KeyValue>> scan(KeyRange range, ScanOptions options) {
        return scanner.scan(range, options);
    }

    public RangeScanner<KeyValue> scanner() {
        return scanner;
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
                        new BatchReader<>(
                                        kv,
                                        KvMethod.RAW_BATCH_GET,
                                        (context, part) ->
                                                RawBatchGetRequest.newBuilder()
                                                        .setContext(context)
                                                        .addAllKeys(part)
                                                        .build(),
                                        AsyncRawClient::toChunk,
                                        deadline)
                                .read(keys));
    }

    private static BatchReader.Chunk<Bytes> toChunk(RawBatchGetResponse response) {
        Map<Bytes, Bytes> found = new HashMap<>();
        for (var entry : response.getEntriesList()) {
            found.put(toBytes(entry.getKey()), toBytes(entry.getValue()));
        }
        return new BatchReader.Chunk<>(found, response.getKeysDone());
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
