package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.internal.retry.Deadline;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.region.RegionPeer;
import io.grpc.Context;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the state of leases from the leaders of their regions. Every read is linearizable. Never
 * blocks. Thread-safe.
 */
public final class LeaseLookup {
    /** The maximum number of leases in one call. */
    static final int MAX_LEASES = SizeLimits.MAX_BATCH_ENTRIES;

    /** Long enough for an election, and shorter than the client's default timeout. */
    static final Duration TIMEOUT = Duration.ofSeconds(3);

    /** Executes a request on a region of this store. */
    @FunctionalInterface
    public interface LocalReader {
        /** Starts the read. The future fails after any error, including a region error. */
        CompletableFuture<LeaseGetResponse> read(LeaseGetRequest request);
    }

    /** The response of one region. */
    private record RegionResult(List<Bytes> leaseIds, LeaseGetResponse response) {}

    private final Supplier<Collection<RegionPeer>> regions;
    private final LocalReader local;
    private volatile @Nullable KvSender cluster; // null without a network

    /**
     * Creates a lookup that reaches only this store.
     *
     * @param regions supplies the replicas of this store
     */
    public LeaseLookup(Supplier<Collection<RegionPeer>> regions, LocalReader local) {
        this.regions = regions;
        this.local = local;
    }

    /** Starts reading the leases that other stores lead. */
    public void reachClusterWith(KvSender sender) {
        cluster = sender;
    }

    /**
     * Reads at most {@link #MAX_LEASES} leases. An unavailable region delays only its own leases.
     *
     * @param each receives the state of each lease that could be read, on any thread; must not
     *     block
     * @return completes after all regions; fails if any lease could not be read
     */
    CompletableFuture<Void> read(Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each) {
        List<CompletableFuture<Void>> reads = new ArrayList<>();
        List<Bytes> remaining = new ArrayList<>(leaseIds);
        for (RegionPeer region : regions.get()) {
            List<Bytes> led = within(region.range(), remaining);
            if (!led.isEmpty() && region.isLeader()) {
                remaining.removeIf(region.range()::contains);
                RegionContext context =
                        RegionContext.newBuilder()
                                .setRegionId(region.id().value())
                                .setRegionEpoch(region.descriptor().getEpoch())
                                .build();
                reads.add(
                        local.read(request(context, led))
                                .orTimeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                                .thenAccept(
                                        response -> report(new RegionResult(led, response), each)));
            }
        }
        reads.add(readRemote(remaining, each, Deadline.after(TIMEOUT)));
        return CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new));
    }

    /** Returns those of the leases that have ended. Fails if any lease could not be read. */
    CompletableFuture<Set<Bytes>> findEnded(Collection<Bytes> leaseIds) {
        Set<Bytes> ended = ConcurrentHashMap.newKeySet();
        return read(
                        leaseIds,
                        (leaseId, status) -> {
                            if (hasEnded(status)) {
                                ended.add(leaseId);
                            }
                        })
                .thenApply(_ -> ended);
    }

    /** Returns whether a status reports that its lease has ended. */
    static boolean hasEnded(LeaseStatus status) {
        return status.getTtlMs() == 0;
    }

    private CompletableFuture<Void> readRemote(
            List<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline) {
        if (leaseIds.isEmpty()) {
            return CompletableFuture.completedFuture(null);
        }
        KvSender sender = cluster;
        if (sender == null) {
            return CompletableFuture.failedFuture(
                    new IllegalStateException(
                            "the region of the lease has no leader on this store"));
        }
        // Lookups share routes and connections, which must not end with the call of one client.
        Context callerContext = Context.ROOT.attach();
        try {
            return sender.locate(leaseIds.getFirst(), deadline)
                    .thenCompose(region ->
                            CompletableFuture.allOf(
                                    readRegion(
                                            sender,
                                            within(region.range(), leaseIds),
                                            each,
                                            deadline),
                                    readRemote(outside(region.range(), leaseIds), each, deadline)));
        } finally {
            Context.ROOT.detach(callerContext);
        }
    }

    private CompletableFuture<Void> readRegion(
            KvSender sender,
            List<Bytes> leaseIds,
            BiConsumer<Bytes, LeaseStatus> each,
            Deadline deadline) {
        return sender.read(
                        KvMethod.LEASE_GET,
                        leaseIds.getFirst(),
                        region -> request(region.context(), within(region.range(), leaseIds)),
                        (region, response) ->
                                new RegionResult(within(region.range(), leaseIds), response),
                        deadline)
                .thenCompose(result -> {
                    report(result, each);
                    // The region may have become smaller since it was located.
                    List<Bytes> unread = new ArrayList<>(leaseIds);
                    unread.removeAll(new HashSet<>(result.leaseIds()));
                    return readRemote(unread, each, deadline);
                });
    }

    private static LeaseGetRequest request(RegionContext context, List<Bytes> leaseIds) {
        return LeaseGetRequest.newBuilder()
                .setContext(context)
                .addAllLeaseIds(leaseIds.stream().map(KvMessageMapper::toProto).toList())
                .build();
    }

    private static void report(RegionResult result, BiConsumer<Bytes, LeaseStatus> each) {
        for (int i = 0; i < result.leaseIds().size(); i++) {
            each.accept(result.leaseIds().get(i), result.response().getLeases(i));
        }
    }

    private static List<Bytes> within(KeyRange range, List<Bytes> leaseIds) {
        return leaseIds.stream().filter(range::contains).toList();
    }

    private static List<Bytes> outside(KeyRange range, List<Bytes> leaseIds) {
        return leaseIds.stream().filter(leaseId -> !range.contains(leaseId)).toList();
    }
}
