package io.flaredb.client.internal.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.CheckWritableResponse;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.MergeRegionResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.SplitRegionRequest;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Executes splits, merges, membership changes, leadership transfers and consistency checks through
 * a region's leader. Thread-safe.
 */
public final class RegionAdmin {
    /** The time limit for finding a leader that starts a consistency check. */
    private static final Duration CHECK_START_TIMEOUT = Duration.ofSeconds(10);

    /** The time limit for retrying a replica that is unreachable or not ready. */
    private static final Duration REPLICA_RETRY_TIMEOUT = Duration.ofSeconds(2);

    private final RegionLocator locator;
    private final RegionRequestSender regions;
    private final StoreRpcClient stores;
    private final RetryLoop retry;

    RegionAdmin(
            RegionLocator locator,
            RegionRequestSender regions,
            StoreRpcClient stores,
            RetryLoop retry) {
        this.locator = locator;
        this.regions = regions;
        this.stores = stores;
        this.retry = retry;
    }

    public CompletableFuture<Void> transferLeader(long regionId, long storeId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.TRANSFER_LEADER,
                        route ->
                                TransferLeaderRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    public CompletableFuture<Void> addPeer(long regionId, long storeId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.ADD_PEER,
                        route ->
                                AddPeerRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    public CompletableFuture<Void> removePeer(
            long regionId, long storeId, boolean force, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.REMOVE_PEER,
                        route ->
                                RemovePeerRequest.newBuilder()
                                        .setContext(route.context())
                                        .setStoreId(storeId)
                                        .setForce(force)
                                        .build(),
                        deadline)
                .thenAccept(done -> {});
    }

    CompletableFuture<SplitRegionResponse> split(Bytes key, boolean autoMerge, Deadline deadline) {
        return regions.sendByKey(
                key,
                RegionMethods.SPLIT,
                route ->
                        SplitRegionRequest.newBuilder()
                                .setContext(route.context())
                                .setKey(KvMessageMapper.toProto(key))
                                .setAutoMerge(autoMerge)
                                .build(),
                (route, response) -> response,
                (SplitRegionResponse response) -> response,
                deadline);
    }

    CompletableFuture<Region> merge(long targetId, long sourceId, Deadline deadline) {
        return regions.sendByRegionId(
                        targetId,
                        RegionMethods.MERGE,
                        route ->
                                MergeRegionRequest.newBuilder()
                                        .setContext(route.context())
                                        .setSourceRegionId(sourceId)
                                        .build(),
                        deadline)
                .thenApply(MergeRegionResponse::getRegion);
    }

    CompletableFuture<List<String>> checkWritable(Bytes key, Deadline deadline) {
        return regions.sendByKey(
                        key,
                        RegionMethods.CHECK_WRITABLE,
                        route ->
                                CheckWritableRequest.newBuilder()
                                        .setContext(route.context())
                                        .build(),
                        (route, response) -> response,
                        (CheckWritableResponse response) -> response,
                        deadline)
                .thenApply(CheckWritableResponse::getWarningsList);
    }

    public CompletableFuture<ConsistencyReport> checkRegion(long regionId, Deadline deadline) {
        return regions.sendByRegionId(
                        regionId,
                        RegionMethods.COMPUTE_HASH,
                        route ->
                                ComputeHashRequest.newBuilder().setContext(route.context()).build(),
                        atMost(CHECK_START_TIMEOUT, deadline))
                .thenCompose(started -> collect(started, deadline));
    }

    private CompletableFuture<ConsistencyReport> collect(
            ComputeHashResponse started, Deadline deadline) {
        // Stop before the deadline, so that one unresponsive replica does not discard the other
        // results.
        Deadline replicaDeadline =
                Deadline.after(Duration.ofNanos(deadline.remainingNanos() / 10 * 9));
        List<CompletableFuture<ReplicaResult>> results =
                started.getRegion().getPeersList().stream()
                        .map(peer -> fetchChecksum(started, peer, replicaDeadline))
                        .toList();
        return CompletableFuture.allOf(results.toArray(CompletableFuture<?>[]::new))
                .thenApply(all ->
                        toReport(
                                started.getRegion(),
                                results.stream().map(CompletableFuture::join).toList()));
    }

    /** A replica's response, or the reason why there is none. */
    private record ReplicaResult(long storeId, GetHashResponse response, String failure) {}

    private CompletableFuture<ReplicaResult> fetchChecksum(
            ComputeHashResponse started, Peer peer, Deadline deadline) {
        long storeId = peer.getStoreId();
        return retry.run(
                        atMost(
                                REPLICA_RETRY_TIMEOUT,
                                deadline), // limits retries, not a single attempt
                        () ->
                                locator.replica(started.getRegion(), storeId, deadline)
                                        .thenCompose(route ->
                                                fetchChecksumOnce(route, started, peer, deadline)))
                .handle((response, error) -> {
                    if (error == null) {
                        return new ReplicaResult(storeId, response, "");
                    }
                    return new ReplicaResult(
                            storeId, GetHashResponse.getDefaultInstance(), reason(error));
                });
    }

    private static String reason(Throwable error) {
        Throwable cause = Futures.unwrap(error);
        if (cause instanceof UnavailableException
                && cause.getCause() instanceof RetryableException last) {
            return String.valueOf(last.getMessage()); // omit the retry duration
        }
        return cause instanceof FlareDbException known ? known.getMessage() : cause.toString();
    }

    static Deadline atMost(Duration limit, Deadline deadline) {
        return deadline.remainingNanos() < limit.toNanos() ? deadline : Deadline.after(limit);
    }

    private CompletableFuture<GetHashResponse> fetchChecksumOnce(
            Route route, ComputeHashResponse started, Peer peer, Deadline deadline) {
        return stores.sendToReplica(
                route,
                RegionMethods.GET_HASH,
                GetHashRequest.newBuilder()
                        .setContext(route.context())
                        .setCheckId(started.getCheckId())
                        .setPeer(peer)
                        .build(),
                deadline);
    }

    private static ConsistencyReport toReport(Region region, List<ReplicaResult> results) {
        long index =
                results.stream()
                        .filter(result -> result.failure().isEmpty())
                        .findFirst()
                        .map(result -> result.response().getIndex())
                        .orElse(0L);
        List<ConsistencyReport.Replica> replicas = new ArrayList<>();
        for (ReplicaResult result : results) {
            replicas.add(replica(result, index));
        }
        return new ConsistencyReport(region.getId(), index, replicas);
    }

    private static ConsistencyReport.Replica replica(ReplicaResult result, long index) {
        if (!result.failure().isEmpty()) {
            return new ConsistencyReport.Missing(result.storeId(), result.failure());
        }
        GetHashResponse response = result.response();
        return response.getIndex() == index
                ? new ConsistencyReport.Computed(
                        result.storeId(),
                        response.getChecksum(),
                        response.getRawKeys(),
                        response.getCasKeys())
                : new ConsistencyReport.Missing(
                        result.storeId(),
                        "computed its checksum at log index "
                                + Long.toUnsignedString(response.getIndex())
                                + ", but another replica used index "
                                + Long.toUnsignedString(index));
    }
}
