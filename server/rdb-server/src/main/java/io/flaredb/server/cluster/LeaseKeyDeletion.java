package io.flaredb.server.cluster;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.operation.KeyPartitioner;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseDeleteKeysRequest;
import io.flaredb.proto.kv.LeaseDeleteKeysResponse;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Deletes the keys of some ended leases, by requests to their regions. The leases share one series
 * of requests to each region, and each request gets the full timeout.
 */
public final class LeaseKeyDeletion {
    private static final int CONCURRENT_REGIONS = 16;

    /** The leases that may have keys in one region. */
    private record RegionWork(KeyRange range, List<Bytes> ids, CompletableFuture<Void> done) {}

    /** The regions of leases with the same ranges, and the completion of all of them. */
    private record Plan(List<RegionWork> regions, CompletableFuture<Void> done) {}

    private record Reply(RegionRef region, LeaseDeleteKeysResponse page) {}

    private final KvSender kv;
    private final Runnable onProgress;
    private final Deadline deadline;
    private final Set<Bytes> blocked = ConcurrentHashMap.newKeySet();

    // Used by one thread at a time, until the requests start.
    private final Map<KeyRange, CompletableFuture<List<KeyRange>>> routes = new LinkedHashMap<>();
    private final Map<KeyRange, RegionWork> work = new LinkedHashMap<>();

    /**
     * Prepares a deletion.
     *
     * @param onProgress called whenever keys have been deleted
     */
    public LeaseKeyDeletion(KvSender kv, Runnable onProgress, Deadline deadline) {
        this.kv = kv;
        this.onProgress = onProgress;
        this.deadline = deadline;
    }

    /**
     * Deletes the keys of each lease in its ranges. Call it once.
     *
     * @return the completion of each lease. An unavailable region or a transaction fails only the
     *     leases whose keys it has.
     */
    public CompletableFuture<Map<Bytes, CompletableFuture<Void>>> start(
            Map<Bytes, List<KeyRange>> ranges) {
        for (List<KeyRange> list : ranges.values()) {
            list.forEach(range ->
                    routes.computeIfAbsent(
                            range, _ -> KeyPartitioner.regions(kv, range, deadline)));
        }
        return Futures.forEach(routes.values(), Futures::settled)
                .thenApply(_ -> {
                    Map<List<KeyRange>, Plan> plans = new HashMap<>();
                    Map<Bytes, CompletableFuture<Void>> completions = new LinkedHashMap<>();
                    ranges.forEach((id, list) -> {
                        Plan plan = plans.computeIfAbsent(list, this::plan);
                        plan.regions().forEach(region -> region.ids().add(id));
                        completions.put(id, plan.done().thenRun(() -> checkNotBlocked(id)));
                    });
                    Queue<RegionWork> waiting = new ConcurrentLinkedQueue<>(work.values());
                    for (int i = 0; i < CONCURRENT_REGIONS; i++) {
                        visitNext(waiting);
                    }
                    return completions;
                });
    }

    private Plan plan(List<KeyRange> ranges) {
        Set<KeyRange> regions = new LinkedHashSet<>();
        for (KeyRange range : ranges) {
            CompletableFuture<List<KeyRange>> route = Objects.requireNonNull(routes.get(range));
            if (!Futures.hasSucceeded(route)) {
                return new Plan(
                        List.of(), CompletableFuture.failedFuture(Futures.failureOf(route)));
            }
            regions.addAll(route.join());
        }
        List<RegionWork> own =
                regions.stream()
                        .map(range ->
                                work.computeIfAbsent(
                                        range,
                                        _ ->
                                                new RegionWork(
                                                        range,
                                                        new ArrayList<>(),
                                                        new CompletableFuture<>())))
                        .toList();
        return new Plan(own, Futures.forEach(own, RegionWork::done));
    }

    private void checkNotBlocked(Bytes id) {
        if (blocked.contains(id)) {
            throw new UnavailableException("a transaction delays a key of the lease");
        }
    }

    /** Loops while regions fail immediately, because recursion could overflow the stack. */
    private void visitNext(Queue<RegionWork> waiting) {
        for (RegionWork region = waiting.poll(); region != null; region = waiting.poll()) {
            var done =
                    Futures.relay(
                            deleteIn(region.range(), region.ids()), Runnable::run, region.done());
            if (!done.isDone()) {
                Futures.always(done, () -> visitNext(waiting));
                return;
            }
        }
    }

    private CompletableFuture<Void> deleteIn(@Nullable KeyRange range, List<Bytes> ids) {
        if (range == null || ids.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        Function<RegionRef, LeaseDeleteKeysRequest> request =
                region ->
                        KvMessageMapper.withRange(
                                KvMethod.LEASE_DELETE_KEYS,
                                LeaseDeleteKeysRequest.newBuilder()
                                        .setContext(region.context())
                                        .addAllLeaseIds(
                                                Lists.transform(ids, KvMessageMapper::toProto))
                                        .build(),
                                range.intersect(region.range()));
        return kv.read(
                        KvMethod.LEASE_DELETE_KEYS,
                        range.startInclusive(),
                        request,
                        Reply::new,
                        deadline.renewed())
                .thenCompose(reply -> {
                    reply.page().getBlockedLeaseIdsList().forEach(id -> blocked.add(toBytes(id)));
                    if (reply.page().getDeletedKeys() > 0) {
                        onProgress.run();
                    }
                    KeyRange part = range.intersect(reply.region().range());
                    return CompletableFuture.allOf(
                            deleteAfter(reply.page(), part, ids),
                            deleteIn(KeyPartitioner.after(range, part), ids));
                });
    }

    /** Continues with the keys that did not fit in a page. */
    private CompletableFuture<Void> deleteAfter(
            LeaseDeleteKeysResponse page, KeyRange range, List<Bytes> ids) {
        int next = page.getFinishedLeases();
        if (next >= ids.size()) {
            return CompletableFuture.completedFuture(null);
        }
        var rest = new KeyRange(toBytes(page.getResumeKey()), range.endExclusive());
        return Futures.after(
                deleteIn(rest, List.of(ids.get(next))),
                () -> deleteIn(range, ids.subList(next + 1, ids.size())));
    }
}
