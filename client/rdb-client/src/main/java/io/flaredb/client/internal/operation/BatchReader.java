package io.flaredb.client.internal.operation;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Executes one batch get: reads from all regions concurrently, and requests again the keys that did
 * not fit in a response or have moved to another region.
 *
 * @param <V> the type of the values
 */
final class BatchReader<Q, R, V> {
    /**
     * The content of one response.
     *
     * @param keysDone the length of the prefix of the requested keys that the response covers
     */
    record Chunk<V>(Map<Bytes, V> found, int keysDone) {}

    private record Progress<V>(Map<Bytes, V> found, List<Bytes> remaining) {}

    private final KvSender kv;
    private final KvMethod<Q, R> method;
    private final BiFunction<RegionContext, List<ByteString>, Q> request;
    private final Function<R, Chunk<V>> decoder;
    private final Deadline deadline;
    private final Map<Bytes, V> found = new ConcurrentHashMap<>();

    BatchReader(
            KvSender kv,
            KvMethod<Q, R> method,
            BiFunction<RegionContext, List<ByteString>, Q> request,
            Function<R, Chunk<V>> decoder,
            Deadline deadline) {
        this.kv = kv;
        this.method = method;
        this.request = request;
        this.decoder = decoder;
        this.deadline = deadline;
    }

    /** Validates and reads the keys. Returns those that exist, in the order of {@code keys}. */
    CompletableFuture<Map<Bytes, V>> read(Collection<Bytes> keys) {
        List<Bytes> distinct = List.copyOf(new LinkedHashSet<>(keys));
        long sizeBytes = 0;
        for (Bytes key : distinct) {
            ArgumentValidator.checkKey(key);
            sizeBytes += key.size();
        }
        ArgumentValidator.checkBatch(distinct.size(), sizeBytes);
        return readAll(distinct).thenApply(done -> inOrder(distinct));
    }

    private CompletableFuture<Void> readAll(List<Bytes> keys) {
        return KeyPartitioner.group(kv, keys, Function.identity(), deadline)
                .thenCompose(groups ->
                        CompletableFuture.allOf(
                                groups.stream()
                                        .map(this::readGroup)
                                        .toArray(CompletableFuture<?>[]::new)));
    }

    /** Continues outside the attempt, so that two hedged attempts cannot both continue. */
    private CompletableFuture<Void> readGroup(List<Bytes> keys) {
        return kv.read(
                        method,
                        keys.get(0),
                        region ->
                                request.apply(
                                        region.context(),
                                        keys.stream()
                                                .filter(region.range()::contains)
                                                .map(KvMessageMapper::toProto)
                                                .toList()),
                        (region, response) -> progress(keys, region, decoder.apply(response)),
                        deadline)
                .thenCompose(progress -> {
                    found.putAll(progress.found());
                    return readAll(progress.remaining());
                });
    }

    private Progress<V> progress(List<Bytes> keys, RegionRef region, Chunk<V> chunk) {
        List<Bytes> remaining = new ArrayList<>();
        int requested = 0;
        for (Bytes key : keys) {
            if (!region.range().contains(key) || ++requested > chunk.keysDone()) {
                remaining.add(key);
            }
        }
        if (chunk.keysDone() < 1 || chunk.keysDone() > requested) {
            throw new CorruptionException(
                    "region "
                            + Long.toUnsignedString(region.regionId())
                            + " reported reading "
                            + Integer.toUnsignedString(chunk.keysDone())
                            + " of "
                            + requested
                            + " requested keys");
        }
        return new Progress<>(chunk.found(), remaining);
    }

    private Map<Bytes, V> inOrder(List<Bytes> keys) {
        Map<Bytes, V> ordered = new LinkedHashMap<>();
        for (Bytes key : keys) {
            V value = found.get(key);
            if (value != null) {
                ordered.put(key, value);
            }
        }
        return ordered;
    }
}
