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
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.MessageFields;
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

/** Sends a request for a list of keys or lease IDs to their regions. */
public final class BatchReader<Q, R, V> {
    private final KvSender kv;
    private final KvMethod<Q, R> method;
    private final Q template;
    private final String keysField;
    private final BiFunction<List<Bytes>, R, Part<V>> decoder;
    private final Deadline deadline;

    /**
     * Creates the service.
     *
     * @param template the request without its context and its list
     * @param keysField the field of the request that has the list
     * @param decoder converts a response, given the keys that were requested
     * @param <V> the result for one key
     */
    public BatchReader(
            KvSender kv,
            KvMethod<Q, R> method,
            Q template,
            String keysField,
            BiFunction<List<Bytes>, R, Part<V>> decoder,
            Deadline deadline) {
        this.kv = kv;
        this.method = method;
        this.template = template;
        this.keysField = keysField;
        this.decoder = decoder;
        this.deadline = deadline;
    }

    /**
     * The content of one response.
     *
     * @param keysDone the keys that were read, including those that do not exist
     */
    public record Part<V>(List<Bytes> keysDone, Map<Bytes, V> found) {}

    /**
     * Returns the reader of a raw or CAS batch get, whose response may cover only the first keys.
     */
    public static <Q, R, E> BatchReader<Q, R, E> ofBatchGet(
            KvSender kv,
            KvMethod<Q, R> method,
            Function<R, List<E>> entries,
            Function<E, ByteString> keyOf,
            Deadline deadline) {
        BiFunction<List<Bytes>, R, Part<E>> decoder =
                (requested, response) -> {
                    int done = MessageFields.get(response, "keys_done", Integer.class);
                    if (done < 1 || done > requested.size()) {
                        throw new CorruptionException(
                                "the store reported reading %s of %d requested keys"
                                        .formatted(
                                                Integer.toUnsignedString(done), requested.size()));
                    }
                    Map<Bytes, E> found = new HashMap<>();
                    entries.apply(response)
                            .forEach(entry -> found.put(toBytes(keyOf.apply(entry)), entry));
                    return new Part<>(requested.subList(0, done), found);
                };
        Q empty = MessageFields.empty(method.descriptor().getRequestMarshaller());
        return new BatchReader<>(kv, method, empty, "keys", decoder, deadline);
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
        return MessageFields.with(
                MessageFields.withContext(template, region.context()),
                keysField,
                Lists.transform(keys, KvMessageMapper::toProto));
    }

    private static List<Bytes> keysIn(RegionRef region, List<Bytes> keys) {
        return keys.stream().filter(region.range()::contains).toList();
    }
}
