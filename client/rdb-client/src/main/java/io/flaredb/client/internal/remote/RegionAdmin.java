package io.flaredb.client.internal.remote;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.remote.StoreMethod.Effect;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.CheckWritableResponse;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.MergeRegionResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.SplitRegionRequest;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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

    private final RegionRequestSender regions;

    public RegionAdmin(RegionRequestSender regions) {
        this.regions = regions;
    }

    public CompletableFuture<?> transferLeader(long regionId, long storeId, Deadline deadline) {
        var request = TransferLeaderRequest.newBuilder().setStoreId(storeId).build();
        return change(regionId, FlareRegionGrpc.getTransferLeaderMethod(), request, deadline);
    }

    public CompletableFuture<?> addPeer(long regionId, long storeId, Deadline deadline) {
        var request = AddPeerRequest.newBuilder().setStoreId(storeId).build();
        return change(regionId, FlareRegionGrpc.getAddPeerMethod(), request, deadline);
    }

    public CompletableFuture<?> removePeer(
            long regionId, long storeId, boolean force, Deadline deadline) {
        var request = RemovePeerRequest.newBuilder().setStoreId(storeId).setForce(force).build();
        return change(regionId, FlareRegionGrpc.getRemovePeerMethod(), request, deadline);
    }

    CompletableFuture<Region> merge(long targetId, long sourceId, Deadline deadline) {
        var request = MergeRegionRequest.newBuilder().setSourceRegionId(sourceId).build();
        return change(targetId, FlareRegionGrpc.getMergeRegionMethod(), request, deadline)
                .thenApply(MergeRegionResponse::getRegion);
    }

    private <Q, R> CompletableFuture<R> change(
            long regionId, MethodDescriptor<Q, R> method, Q request, Deadline deadline) {
        return regions.sendByRegionId(
                regionId, new StoreMethod<>(method, Effect.CHANGE), request, deadline);
    }

    CompletableFuture<SplitRegionResponse> split(Bytes key, boolean autoMerge, Deadline deadline) {
        var method = new StoreMethod<>(FlareRegionGrpc.getSplitRegionMethod(), Effect.CHANGE);
        var request = SplitRegionRequest.newBuilder().setKey(toProto(key)).setAutoMerge(autoMerge);
        return regions.sendByKey(key, method, request.build(), deadline);
    }

    CompletableFuture<List<String>> checkWritable(RegionInfo region, Deadline deadline) {
        var method = new StoreMethod<>(FlareRegionGrpc.getCheckWritableMethod(), Effect.NONE);
        return regions.sendTo(
                        () ->
                                regions.locator()
                                        .findListed(
                                                region.id(),
                                                region.range().startInclusive(),
                                                deadline),
                        method,
                        CheckWritableRequest.getDefaultInstance(),
                        deadline)
                .thenApply(CheckWritableResponse::getWarningsList);
    }

    public CompletableFuture<ConsistencyReport> checkRegion(long regionId, Deadline deadline) {
        // A duplicate check is harmless.
        var method = new StoreMethod<>(FlareRegionGrpc.getComputeHashMethod(), Effect.NONE);
        return regions.sendByRegionId(
                        regionId,
                        method,
                        ComputeHashRequest.getDefaultInstance(),
                        deadline.atMost(CHECK_START_TIMEOUT))
                .thenCompose(started -> collect(started, deadline));
    }

    private CompletableFuture<ConsistencyReport> collect(
            ComputeHashResponse started, Deadline deadline) {
        // Stop before the deadline, so that one unresponsive replica does not discard the other
        // results.
        Deadline replicaDeadline =
                Deadline.after(Duration.ofNanos(deadline.remainingNanos() / 10 * 9));
        Map<Long, CompletableFuture<GetHashResponse>> results =
                new LinkedHashMap<>(); // by store ID
        for (Peer peer : started.getRegion().getPeersList()) {
            results.put(peer.getStoreId(), fetchChecksum(started, peer, replicaDeadline));
        }
        return Futures.forEach(results.values(), result -> result)
                .handle((all, anyFailure) -> toReport(started.getRegion(), results));
    }

    private CompletableFuture<GetHashResponse> fetchChecksum(
            ComputeHashResponse started, Peer peer, Deadline deadline) {
        // The shorter deadline limits retries, not a single attempt.
        return regions.retry()
                .run(
                        deadline.atMost(REPLICA_RETRY_TIMEOUT),
                        () ->
                                regions.locator()
                                        .replica(started.getRegion(), peer.getStoreId(), deadline)
                                        .thenCompose(route ->
                                                fetchChecksumOnce(route, started, peer, deadline)));
    }

    private static String reason(Throwable cause) {
        if (cause instanceof UnavailableException
                && cause.getCause() instanceof RetryableException last) {
            return String.valueOf(last.getMessage()); // omit the retry duration
        }
        return cause instanceof FlareDbException known ? known.getMessage() : cause.toString();
    }

    private CompletableFuture<GetHashResponse> fetchChecksumOnce(
            Route route, ComputeHashResponse started, Peer peer, Deadline deadline) {
        return regions.stores()
                .sendToReplica(
                        route,
                        new StoreMethod<>(FlareRegionGrpc.getGetHashMethod(), Effect.NONE),
                        GetHashRequest.newBuilder()
                                .setContext(route.context())
                                .setCheckId(started.getCheckId())
                                .setPeer(peer)
                                .build(),
                        deadline);
    }

    private static ConsistencyReport toReport(
            Region region, Map<Long, CompletableFuture<GetHashResponse>> results) {
        long index =
                results.values().stream()
                        .filter(Futures::hasSucceeded)
                        .findFirst()
                        .map(result -> result.join().getIndex())
                        .orElse(0L);
        List<ConsistencyReport.Replica> replicas = new ArrayList<>();
        results.forEach((storeId, result) -> replicas.add(replica(storeId, result, index)));
        return new ConsistencyReport(region.getId(), index, replicas);
    }

    private static ConsistencyReport.Replica replica(
            long storeId, CompletableFuture<GetHashResponse> result, long index) {
        if (!Futures.hasSucceeded(result)) {
            return new ConsistencyReport.Missing(storeId, reason(Futures.failureOf(result)));
        }
        GetHashResponse response = result.join();
        return response.getIndex() == index
                ? new ConsistencyReport.Computed(
                        storeId,
                        response.getChecksum(),
                        response.getRawKeys(),
                        response.getCasKeys())
                : new ConsistencyReport.Missing(
                        storeId,
                        "computed its checksum at log index "
                                + Long.toUnsignedString(response.getIndex())
                                + ", but another replica used index "
                                + Long.toUnsignedString(index));
    }
}
