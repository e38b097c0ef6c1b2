package io.flaredb.server.placement;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.net.connect.PdLocator;
import io.flaredb.net.connect.UserAgents;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocatePeerIdRequest;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.ListStoresResponse;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionHeartbeatBatch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.cluster.StorePdConnection;
import io.grpc.ChannelCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The gRPC client for the placement driver. It follows the leader, but does not wait for an
 * election: without a leader, a call fails with a retryable exception. Thread-safe.
 */
public final class GrpcPdClient implements PdClient, AutoCloseable {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    /** While a call is in flight, the client looks for a newer leader at this interval. */
    private static final Duration LEADER_CHECK_INTERVAL = Duration.ofMillis(300);

    /** Limits the attempts of one call, because members may redirect to each other. */
    private static final int MAX_ATTEMPTS = 3;

    private final StorePdConnection channel;
    private final PdLocator locator;
    private final AtomicLong successfulCalls = new AtomicLong();

    private volatile Consumer<PdCheckpoint> checkpointListener = _ -> {};
    private volatile Supplier<PdCheckpoint> latestCheckpoint = PdCheckpoint::getDefaultInstance;

    /**
     * Creates a client that connects on first use.
     *
     * @param endpoints the addresses of one or more nodes or PD members
     */
    public GrpcPdClient(List<HostAndPort> endpoints, ChannelCredentials credentials) {
        this.channel = StorePdConnection.open(endpoints, credentials, UserAgents.STORE);
        this.locator = channel.locator();
    }

    /** Makes this client use only the servers of one cluster. Only the first call has an effect. */
    public void bind(long clusterId) {
        locator.bind(clusterId);
    }

    /** Binds this client to a cluster, and makes it ignore the lower generations of its PD. */
    public void requireGeneration(long clusterId, long generation) {
        if (locator.bind(clusterId)) {
            locator.observeGeneration(generation);
        }
    }

    /**
     * Sends the log positions of the latest checkpoint with each registration and store heartbeat,
     * and passes the checkpoint of each heartbeat response to a listener. Neither may block.
     */
    public void exchangeCheckpoints(
            Supplier<PdCheckpoint> latest, Consumer<PdCheckpoint> listener) {
        latestCheckpoint = latest;
        checkpointListener = listener;
    }

    private PdCheckpoint.Builder seenLogPositions() {
        PdCheckpoint latest = latestCheckpoint.get();
        return PdCheckpoint.newBuilder()
                .setGeneration(latest.getGeneration())
                .putAllLogPositions(latest.getLogPositionsMap());
    }

    @Override
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        if (request.getClusterId() != 0) {
            bind(request.getClusterId());
        }
        return call(
                PlacementDriverGrpc.getRegisterStoreMethod(),
                request.toBuilder().setCheckpoint(seenLogPositions()).build());
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        return call(PlacementDriverGrpc.getBootstrapMethod(), request);
    }

    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        bind(request.getClusterId()); // a new store has now persisted its cluster ID
        StoreHeartbeatResponse response =
                call(
                        PlacementDriverGrpc.getStoreHeartbeatMethod(),
                        request.toBuilder().setCheckpoint(seenLogPositions()).build());
        if (!locator.observeGeneration(response.getCheckpoint().getGeneration())) {
            String address = locator.lastAddress();
            locator.onFailure(address, null);
            throw PdException.unreachable(PdGeneration.describeSuperseded(address));
        }
        if (response.hasCheckpoint()) {
            checkpointListener.accept(response.getCheckpoint());
        }
        return response;
    }

    @Override
    public List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests) {
        return call(
                        PlacementDriverGrpc.getRegionHeartbeatMethod(),
                        RegionHeartbeatBatch.newBuilder().addAllHeartbeats(requests).build())
                .getResponsesList();
    }

    @Override
    public AllocateSplitResponse allocateSplit(AllocateSplitRequest request) {
        try {
            return call(PlacementDriverGrpc.getAllocateSplitMethod(), request);
        } catch (PdException e) {
            Status status = Status.fromThrowable(e);
            if (status.getCode() == Status.Code.INVALID_ARGUMENT) {
                throw new IllegalArgumentException(status.getDescription(), e);
            }
            throw e;
        }
    }

    @Override
    public long allocatePeerId(long clusterId) {
        AllocatePeerIdRequest request =
                AllocatePeerIdRequest.newBuilder().setClusterId(clusterId).build();
        return call(PlacementDriverGrpc.getAllocatePeerIdMethod(), request).getPeerId();
    }

    @Override
    public List<StoreStatus> stores(long clusterId) {
        List<StoreStatus> stores = new ArrayList<>();
        long startStoreId = 0;
        do {
            ListStoresRequest request =
                    ListStoresRequest.newBuilder()
                            .setClusterId(clusterId)
                            .setStartStoreId(startStoreId)
                            .build();
            ListStoresResponse page = call(PlacementDriverGrpc.getListStoresMethod(), request);
            stores.addAll(page.getStoresList());
            startStoreId = page.getNextStoreId();
        } while (startStoreId != 0);
        return stores;
    }

    @Override
    public Optional<Region> region(long clusterId, Bytes key) {
        GetRegionRequest request =
                GetRegionRequest.newBuilder()
                        .setClusterId(clusterId)
                        .setKey(ByteStrings.toProto(key))
                        .build();
        GetRegionResponse response = call(PlacementDriverGrpc.getGetRegionMethod(), request);
        return response.hasRoute()
                ? Optional.of(response.getRoute().getRegion())
                : Optional.empty();
    }

    /** Returns the number of calls that a leader has completed successfully. */
    public long successfulCalls() {
        return successfulCalls.get();
    }

    /** See {@link PdLocator#lastLeaderInfo}. */
    public GetClusterInfoResponse lastLeaderInfo() {
        return locator.lastLeaderInfo();
    }

    @Override
    public void close() {
        channel.close();
    }

    /**
     * Calls the leader, and repeats the call if the leader has changed. The RPC must be idempotent.
     *
     * @throws PdException if the leader rejects the request, or if no leader responds
     */
    public <Q, R> R call(MethodDescriptor<Q, R> method, Q request) {
        String leader = await(locator.leader(CALL_TIMEOUT.toNanos())).address();
        for (int attempt = 1; ; attempt++) {
            try {
                R response =
                        awaitWhileLeader(
                                leader,
                                channel.callLeaderAt(
                                        leader, method, request, Deadline.after(CALL_TIMEOUT)));
                successfulCalls.incrementAndGet();
                return response;
            } catch (PdException e) {
                if (attempt == MAX_ATTEMPTS
                        || e.getCause() instanceof RequestRejectedException
                        || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
                leader = newLeaderAfter(e, leader);
            }
        }
    }

    /** Returns the leader that has replaced a failed one, or throws. */
    private String newLeaderAfter(PdException failure, String failed) {
        String leader;
        try {
            leader = await(locator.leader(CALL_TIMEOUT.toNanos())).address();
        } catch (PdException noLeader) {
            throw noLeader.isRetryable() ? noLeader : failure;
        }
        if (leader.equals(failed)) {
            throw failure;
        }
        return leader;
    }

    /** Waits for a response, unless the other members replace a paused or partitioned leader. */
    private <R> R awaitWhileLeader(String leader, CompletableFuture<R> response) {
        while (!completesWithin(response, LEADER_CHECK_INTERVAL)) {
            if (!locator.lastAddress().equals(leader)) {
                throw PdException.unreachable(
                        "placement driver at " + leader + " has not responded");
            }
            locator.refresh();
        }
        return await(response);
    }

    private static boolean completesWithin(CompletableFuture<?> future, Duration timeout) {
        try {
            future.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // await() reports it
        } catch (ExecutionException e) {
            return true; // await() reports it
        }
        return true;
    }

    private static <T> T await(CompletableFuture<T> future) {
        try {
            return future.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw PdException.unreachable("interrupted while waiting for the placement driver", e);
        } catch (ExecutionException e) {
            throw translate(Objects.requireNonNull(e.getCause()));
        }
    }

    private static PdException translate(Throwable failure) {
        String message = String.valueOf(failure.getMessage());
        if (!(failure instanceof RequestRejectedException)) {
            return PdException.unreachable(message, failure);
        }
        return switch (Status.fromThrowable(failure).getCode()) {
            case ALREADY_EXISTS -> PdException.addressTaken(message, failure);
            case UNIMPLEMENTED -> PdException.unsupported(message, failure);
            default -> PdException.rejected(message, failure);
        };
    }
}
