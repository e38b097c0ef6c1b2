package io.flaredb.client.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.KeyValue;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.routing.Route;
import io.flaredb.client.spi.CrossRegionException;
import io.flaredb.client.spi.KvMessageMapper;
import io.flaredb.client.spi.MultiRegionWrite;
import io.flaredb.proto.kv.RawBatchGetRequest;
import io.flaredb.proto.kv.RawBatchGetResponse;
import io.flaredb.proto.kv.RawBatchPutRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Operations on many keys: split by region, sent to all regions at once. A part that meets another
 * epoch is split anew. Thread-safe.
 */
final class RawBatches {
    private final RegionLocator router;
    private final RegionRequestSender regions;
    private final IdempotentWriter writes;
    private final RetryLoop retry;

    RawBatches(
            RegionLocator router,
            RegionRequestSender regions,
            IdempotentWriter writes,
            RetryLoop retry) {
        this.router = router;
        this.regions = regions;
        this.writes = writes;
        this.retry = retry;
    }

    /** What goes to one region. */
    private record Part<T>(Route route, List<T> items) {}

    CompletableFuture<Map<Bytes, Bytes>> get(List<Bytes> keys, Deadline deadline) {
        RetryState attempts = new RetryState(deadline);
        return retry.run(
                        deadline,
                        turn ->
                                split(keys, Function.identity(), deadline)
                                        .thenCompose(parts -> getSome(parts, attempts.bind(turn))))
                .thenCompose(some -> withTheRest(some, deadline));
    }

    /**
     * What one answer has, and what is to be asked for next: not as part of the attempt, or two
     * that overlap would both go on.
     */
    private record Some(Map<Bytes, Bytes> found, List<List<Bytes>> left) {}

    private CompletableFuture<Some> getSome(List<Part<Bytes>> parts, RetryState attempts) {
        return parts.size() == 1
                ? getPart(parts.get(0), attempts)
                : CompletableFuture.completedFuture(
                        new Some(new HashMap<>(), parts.stream().map(Part::items).toList()));
    }

    private CompletableFuture<Map<Bytes, Bytes>> withTheRest(Some some, Deadline deadline) {
        CompletableFuture<Map<Bytes, Bytes>> all = CompletableFuture.completedFuture(some.found());
        for (var rest : some.left().stream().map(keys -> get(keys, deadline)).toList()) {
            all = all.thenCombine(rest, RawBatches::with);
        }
        return all;
    }

    private static Map<Bytes, Bytes> with(Map<Bytes, Bytes> some, Map<Bytes, Bytes> more) {
        some.putAll(more);
        return some;
    }

    private CompletableFuture<Some> getPart(Part<Bytes> part, RetryState attempts) {
        return regions.once(
                        part.route(),
                        StoreMethod.RAW_BATCH_GET,
                        route ->
                                RawBatchGetRequest.newBuilder()
                                        .setContext(route.context())
                                        .addAllKeys(
                                                part.items().stream()
                                                        .map(KvMessageMapper::toProto)
                                                        .toList())
                                        .build(),
                        attempts)
                .thenApply(answer -> taken(part, answer));
    }

    private static Some taken(Part<Bytes> part, RawBatchGetResponse answer) {
        int done = answer.getKeysDone();
        if (done < 1 || done > part.items().size()) {
            throw new CorruptionException(
                    part.route().store()
                            + " was asked for "
                            + part.items().size()
                            + " keys and says it did "
                            + Integer.toUnsignedString(done));
        }
        Map<Bytes, Bytes> found = new HashMap<>();
        for (var entry : answer.getEntriesList()) {
            found.put(
                    KvMessageMapper.toBytes(entry.getKey()),
                    KvMessageMapper.toBytes(entry.getValue()));
        }
        List<Bytes> left = part.items().subList(done, part.items().size());
        return new Some(found, left.isEmpty() ? List.of() : List.of(left));
    }

    CompletableFuture<Void> put(List<KeyValue> entries, Deadline deadline) {
        return retry.run(deadline, () -> split(entries, KeyValue::key, deadline))
                .thenCompose(parts -> {
                    if (parts.size() == 1) {
                        return putPart(entries, keys(entries), deadline);
                    }
                    return MultiRegionWrite.all(
                            parts.stream().map(part -> begun(part.items(), deadline)).toList());
                });
    }

    private MultiRegionWrite.Part begun(List<KeyValue> entries, Deadline deadline) {
        List<Bytes> keys = keys(entries);
        return new MultiRegionWrite.Part(keys, putPart(entries, keys, deadline));
    }

    private static List<Bytes> keys(List<KeyValue> entries) {
        return entries.stream().map(KeyValue::key).toList();
    }

    /** One write with one number; split anew if the region was before anything was sent. */
    private CompletableFuture<Void> putPart(
            List<KeyValue> entries, List<Bytes> keys, Deadline deadline) {
        return writes.write(
                        keys,
                        StoreMethod.RAW_BATCH_PUT,
                        (route, id) ->
                                RawBatchPutRequest.newBuilder()
                                        .setContext(route.context())
                                        .setRequestId(id)
                                        .addAllEntries(
                                                entries.stream()
                                                        .map(KvMessageMapper::toProto)
                                                        .toList())
                                        .build(),
                        deadline)
                .exceptionallyCompose(error -> {
                    Throwable cause = Futures.unwrap(error);
                    return cause instanceof CrossRegionException
                            ? put(entries, deadline)
                            : CompletableFuture.failedFuture(cause);
                });
    }

    /** Sorts items by region; one attempt, fails with a {@link RetryableException}. */
    private <T> CompletableFuture<List<Part<T>>> split(
            List<T> items, Function<T, Bytes> key, Deadline deadline) {
        Map<Long, Part<T>> parts = new HashMap<>();
        for (T item : items) {
            Route route = router.known(key.apply(item));
            if (route == null) {
                return router.find(key.apply(item), deadline)
                        .thenCompose(found -> split(items, key, deadline));
            }
            parts.computeIfAbsent(route.regionId(), id -> new Part<>(route, new ArrayList<>()))
                    .items()
                    .add(item);
        }
        return CompletableFuture.completedFuture(List.copyOf(parts.values()));
    }
}
