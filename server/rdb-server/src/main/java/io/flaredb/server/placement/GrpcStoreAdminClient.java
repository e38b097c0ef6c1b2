package io.flaredb.server.placement;

import io.flaredb.kv.command.MergeSource;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.CreateReplicaRequest;
import io.flaredb.proto.region.DestroyReplicaRequest;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.FlareRegionGrpc.FlareRegionBlockingStub;
import io.flaredb.proto.region.FlareStoreGrpc;
import io.flaredb.proto.region.FlushReplicaRequest;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.GetLostStoresRequest;
import io.flaredb.proto.region.GetMembershipRequest;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.proto.region.ReleaseMergeSourceRequest;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.RegionId;
import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Calls other stores to create, destroy and query replicas. Calls are rare, so each opens its own
 * connection.
 */
public final class GrpcStoreAdminClient implements StoreAdminClient {
    private static final int MAX_CONCURRENT_QUERIES = 8;
    private static final long QUERY_TIMEOUT_SECONDS = 3;
    private static final long CALL_TIMEOUT_SECONDS = 30;

    /**
     * Fits a descriptor and two configurations. A request can name any registered store as the one
     * to query, and a decoded response can be 100 times larger than its encoding.
     */
    private static final int MAX_RESPONSE_BYTES = 64 * 1024;

    private final Executor threads;
    private final StoreAddressCache stores;
    private final ChannelCredentials credentials;
    private final Runnable refresh;
    private final long clusterId;
    private final long ownStoreId;
    private final ToLongFunction<Region> sizeBytes;
    private final Semaphore queries = new Semaphore(MAX_CONCURRENT_QUERIES, true);

    /**
     * Creates a client.
     *
     * @param refresh updates the address cache, which may not contain a new store yet
     * @param sizeBytes estimates the size of a region; may block
     */
    public GrpcStoreAdminClient(
            ServerEnvironment environment,
            StoreAddressCache stores,
            Runnable refresh,
            long clusterId,
            long ownStoreId,
            ToLongFunction<Region> sizeBytes) {
        this.threads = environment.scheduler().platformThreads("store-admin");
        this.stores = stores;
        this.credentials = environment.channelCredentials();
        this.refresh = refresh;
        this.clusterId = clusterId;
        this.ownStoreId = ownStoreId;
        this.sizeBytes = sizeBytes;
    }

    @Override
    public CompletableFuture<?> createReplica(Region region, Peer peer) {
        var request =
                CreateReplicaRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setRegion(region)
                        .setPeer(peer)
                        .setLeaderStoreId(ownStoreId);
        return start(
                peer.getStoreId(),
                stub ->
                        stub.createReplica(
                                request.setApproximateSizeBytes(sizeBytes.applyAsLong(region))
                                        .build()));
    }

    @Override
    public CompletableFuture<?> destroyReplica(Region region, Peer peer) {
        DestroyReplicaRequest request =
                DestroyReplicaRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setRegion(region)
                        .setPeer(peer)
                        .build();
        return start(peer.getStoreId(), stub -> stub.destroyReplica(request));
    }

    @Override
    public CompletableFuture<GetMembershipResponse> membership(long storeId, long regionId) {
        CompletableFuture<GetMembershipResponse> result = new CompletableFuture<>();
        return result.completeAsync(
                () -> {
                    queries.acquireUninterruptibly();
                    try {
                        return queryMembership(storeId, regionId, result);
                    } finally {
                        queries.release();
                    }
                },
                threads);
    }

    private GetMembershipResponse queryMembership(
            long storeId, long regionId, CompletableFuture<?> result) {
        if (addressOf(storeId) == null) {
            return GetMembershipResponse.getDefaultInstance();
        }
        GetMembershipRequest request =
                GetMembershipRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setStoreId(storeId)
                        .setRegionId(regionId)
                        .build();
        return call(
                storeId,
                stub ->
                        stub.withDeadlineAfter(QUERY_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .getMembership(request),
                result);
    }

    @Override
    public CompletableFuture<?> flush(RegionId region, Peer peer, long index) {
        var request =
                FlushReplicaRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setRegionId(region.value())
                        .setPeer(peer)
                        .setIndex(index);
        return start(peer.getStoreId(), stub -> stub.flushReplica(request.build()));
    }

    @Override
    public CompletableFuture<Boolean> releaseMergeSource(long storeId, MergeSource attempt) {
        var request =
                ReleaseMergeSourceRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setRegionId(attempt.id().value());
        request.getEpochBuilder()
                .setVersion(attempt.version())
                .setConfVersion(attempt.confVersion());
        return start(storeId, stub -> stub.releaseMergeSource(request.build()).getReleased());
    }

    @Override
    public CompletableFuture<Long> startCheck(Region region, long leaderStoreId) {
        var request = ComputeHashRequest.newBuilder();
        request.getContextBuilder()
                .setClusterId(clusterId)
                .setRegionId(region.getId())
                .setRegionEpoch(region.getEpoch());
        return start(
                leaderStoreId,
                stub -> {
                    ComputeHashResponse response = stub.computeHash(request.build());
                    if (response.hasRegionError()) {
                        throw new ChangeRejectedException("the store does not lead the region");
                    }
                    return response.getCheckId();
                });
    }

    @Override
    public CompletableFuture<GetHashResponse> checksum(RegionId region, Peer peer, long checkId) {
        var request = GetHashRequest.newBuilder().setPeer(peer).setCheckId(checkId);
        request.getContextBuilder().setClusterId(clusterId).setRegionId(region.value());
        return start(
                peer.getStoreId(),
                stub -> {
                    GetHashResponse response = stub.getHash(request.build());
                    if (response.hasRegionError()) {
                        throw new ChangeRejectedException("the store does not have the peer");
                    }
                    return response;
                });
    }

    @Override
    public boolean hasResponded(Throwable failure) {
        return isRejection(Status.fromThrowable(failure));
    }

    @Override
    public CompletableFuture<List<Long>> lostStores(long storeId) {
        if (stores.of(storeId) == null) {
            return CompletableFuture.completedFuture(List.of());
        }
        GetLostStoresRequest request =
                GetLostStoresRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setStoreId(storeId)
                        .build();
        return start(
                storeId,
                stub ->
                        FlareStoreGrpc.newBlockingStub(stub.getChannel())
                                .withDeadlineAfter(QUERY_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .getLostStores(request)
                                .getStoreIdsList());
    }

    private @Nullable HostAndPort addressOf(long storeId) {
        if (stores.of(storeId) == null) {
            refresh.run();
        }
        return stores.of(storeId);
    }

    private <T> CompletableFuture<T> start(long storeId, Function<FlareRegionBlockingStub, T> rpc) {
        CompletableFuture<T> result = new CompletableFuture<>();
        return result.completeAsync(() -> call(storeId, rpc, result), threads);
    }

    /** Blocks until the call ends, or until the caller has cancelled {@code result}. */
    private <T> T call(
            long storeId, Function<FlareRegionBlockingStub, T> rpc, CompletableFuture<?> result) {
        HostAndPort address = addressOf(storeId);
        if (address == null) {
            throw new IllegalArgumentException(
                    "store %s does not exist or has no address; check the list of stores"
                            .formatted(Long.toUnsignedString(storeId)));
        }
        ManagedChannel channel =
                RpcChannel.to(address, credentials)
                        .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                        .build();
        Futures.always(result, channel::shutdownNow);
        try {
            return rpc.apply(
                    FlareRegionGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(CALL_TIMEOUT_SECONDS, TimeUnit.SECONDS));
        } catch (StatusRuntimeException e) {
            throw new ChangeRejectedException(
                    "store %s at %s %s"
                            .formatted(
                                    Long.toUnsignedString(storeId),
                                    address,
                                    isRejection(e.getStatus())
                                            ? "rejected the request: "
                                                    + e.getStatus().getDescription()
                                            : describeFailure(e.getStatus())),
                    e);
        }
    }

    private static boolean isRejection(Status status) {
        return status.getCode() == Status.Code.INVALID_ARGUMENT
                || status.getCode() == Status.Code.FAILED_PRECONDITION;
    }

    /** Describes a failed call in the same words as the Java client. */
    private static String describeFailure(Status status) {
        String reason = ConnectFailures.describe(status);
        return reason != null
                ? "cannot be reached: " + reason
                : "did not respond: " + status.getCode() + " " + status.getDescription();
    }
}
