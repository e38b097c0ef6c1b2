package io.flaredb.client.internal.operation;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;

import com.google.common.collect.Lists;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.VersionedEntry;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/** Sends a request for a list of keys or lease IDs to their regions. */
public final class BatchReader<Q, R, V> {
    private final KvSender kv;
    private final KvMethod<Q, R> method;
    private final Function<List<ByteString>, Q> request;
    private final BiFunction<List<Bytes>, R, Part<V>> decoder;
    private final Deadline deadline;

    /**
     * Creates a reader.
     *
     * @param request builds the request for some keys, without its context
     * @param decoder converts a response, given the keys that were requested
     */
    public BatchReader(
            KvSender kv,
            KvMethod<Q, R> method,
            Function<List<ByteString>, Q> request,
            BiFunction<List<Bytes>, R, Part<V>> decoder,
            Deadline deadline) {
        this.kv = kv;
        this.method = method;
        this.request = request;
        this.decoder = decoder;
        this.deadline = deadline;
    }

    /**
     * The content of one response.
     *
     * @param keysDone the keys that were read, including those that do not exist
     */
    public record Part<V>(List<Bytes> keysDone, Map<Bytes, V> found) {}

    /** Returns the reader of raw keys. */
    public static BatchReader<?, ?, KeyValue> ofRawKeys(KvSender kv, Deadline deadline) {
        return new BatchReader<>(
                kv,
                KvMethod.RAW_BATCH_GET,
                keys -> RawBatchGetRequest.newBuilder().addAllKeys(keys).build(),
                (keys, response) ->
                        firstKeys(
                                keys,
                                response.getKeysDone(),
                                response.getEntriesList(),
                                KeyValue::getKey),
                deadline);
    }

    /** Returns the reader of CAS keys. */
    public static BatchReader<?, ?, VersionedEntry> ofCasKeys(
            KvSender kv, boolean keysOnly, Deadline deadline) {
        UnaryOperator<VersionedEntry> trim =
                entry -> keysOnly ? entry.toBuilder().clearValue().build() : entry;
        return new BatchReader<>(
                kv,
                KvMethod.CAS_BATCH_GET,
                keys -> CasBatchGetRequest.newBuilder().addAllKeys(keys).build(),
                (keys, response) ->
                        firstKeys(
                                keys,
                                response.getKeysDone(),
                                Lists.transform(response.getEntriesList(), trim::apply),
                                VersionedEntry::getKey),
                deadline);
    }

    /** The response to a batch get may cover only the first keys. */
    private static <E> Part<E> firstKeys(
            List<Bytes> requested, int done, List<E> entries, Function<E, ByteString> keyOf) {
        if (done < 1 || done > requested.size()) {
            throw new CorruptionException(
                    "the store reported reading %s of %d requested keys"
                            .formatted(Integer.toUnsignedString(done), requested.size()));
        }
        Map<Bytes, E> found = new HashMap<>();
        entries.forEach(entry -> found.put(toBytes(keyOf.apply(entry)), entry));
        return new Part<>(requested.subList(0, done), found);
    }

    /** Validates and reads the keys. Returns those that exist, in the order of {@code keys}. */
    <T> CompletableFuture<Map<Bytes, T>> read(Collection<Bytes> keys, Function<V, T> mapper) {
        List<Bytes> distinct = List.copyOf(new LinkedHashSet<>(keys));
        distinct.forEach(ArgumentValidator::checkKey);
        ArgumentValidator.checkBatch(
                distinct.size(), distinct.stream().mapToLong(Bytes::size).sum());
        Map<Bytes, T> found = new ConcurrentHashMap<>();
        return readAll(distinct, (key, result) -> found.put(key, mapper.apply(result)))
                .thenApply(done -> {
                    Map<Bytes, T> ordered = new LinkedHashMap<>();
                    distinct.forEach(key -> ordered.computeIfAbsent(key, found::get));
                    return ordered;
                });
    }

    /** Reads from all regions concurrently, and reports each result as soon as it has arrived. */
    CompletableFuture<Void> readAll(List<Bytes> keys, BiConsumer<Bytes, V> each) {
        return KeyPartitioner.group(kv, keys, Function.identity(), deadline)
                .thenCompose(groups -> Futures.forEach(groups, group -> readGroup(group, each)));
    }

    /**
     * Requests again the keys that did not fit in the response or have moved to another region. It
     * continues outside the attempt, so that two hedged attempts cannot both continue.
     */
    private CompletableFuture<Void> readGroup(List<Bytes> keys, BiConsumer<Bytes, V> each) {
        return readFirstRegion(keys)
                .thenCompose(part -> {
                    part.found().forEach(each);
                    Set<Bytes> done = new HashSet<>(part.keysDone());
                    return readAll(keys.stream().filter(key -> !done.contains(key)).toList(), each);
                });
    }

    /** Sends one request, with those keys that are in the region of the first. */
    public CompletableFuture<Part<V>> readFirstRegion(List<Bytes> keys) {
        return kv.read(
                method,
                keys.get(0),
                region -> request(region, keysIn(region, keys)),
                (region, response) -> decoder.apply(keysIn(region, keys), response),
                deadline);
    }

    private Q request(RegionRef region, List<Bytes> keys) {
        return method.withContext(
                request.apply(Lists.transform(keys, KvMessageMapper::toProto)), region.context());
    }

    private static List<Bytes> keysIn(RegionRef region, List<Bytes> keys) {
        return keys.stream().filter(region.range()::contains).toList();
    }
}
