package io.flaredb.server.placement;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.net.connect.PdLocator;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocatePeerIdRequest;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.ListStoresResponse;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.RpcChannel;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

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

    /** The failures of a half-open connection, or of one to a server that took over the PD's IP. */
    private static final Set<Status.Code> SUSPECT_CONNECTION =
            Set.of(
                    Status.Code.DEADLINE_EXCEEDED,
                    Status.Code.UNIMPLEMENTED,
                    Status.Code.FAILED_PRECONDITION);

    private final ChannelCredentials credentials;
    private final PdLocator locator;
    private final AtomicLong refreshedNanos = new AtomicLong(System.nanoTime());
    private final AtomicLong successfulCalls = new AtomicLong();

    private volatile Consumer<PdCheckpoint> checkpointListener = _ -> {};

    @GuardedBy("this")
    private final Map<String, ManagedChannel> channels = new HashMap<>();

    @GuardedBy("this")
    private boolean closed;

    /**
     * Creates a client that connects on first use.
     *
     * @param endpoints the addresses of one or more nodes or PD members
     */
    public GrpcPdClient(List<HostAndPort> endpoints, ChannelCredentials credentials) {
        this.credentials = credentials;
        this.locator =
                new PdLocator(
                        endpoints.stream().map(HostAndPort::toString).toList(),
                        new LocatorTransport());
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
     * Passes the checkpoint of each store heartbeat response to a listener, which must not block.
     */
    public void onCheckpoint(Consumer<PdCheckpoint> listener) {
        checkpointListener = listener;
    }

    @Override
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        if (request.getClusterId() != 0) {
            bind(request.getClusterId());
        }
        return call(PlacementDriverGrpc.getRegisterStoreMethod(), request);
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        return call(PlacementDriverGrpc.getBootstrapMethod(), request);
    }

    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        bind(request.getClusterId()); // a new store has now persisted its cluster ID
        StoreHeartbeatResponse response =
                call(PlacementDriverGrpc.getStoreHeartbeatMethod(), request);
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
    public RegionHeartbeatResponse regionHeartbeat(RegionHeartbeatRequest request) {
        return call(PlacementDriverGrpc.getRegionHeartbeatMethod(), request);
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
                        .setKey(UnsafeByteOperations.unsafeWrap(key.unsafeArray()))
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
    public synchronized void close() {
        closed = true;
        channels.values().forEach(ManagedChannel::shutdownNow);
    }

    /**
     * Calls the leader, and repeats the call if the leader has changed. The RPC must be idempotent.
     *
     * @throws PdException if the leader rejects the request, or if no leader responds
     */
    public <Q, R> R call(MethodDescriptor<Q, R> method, Q request) {
        refreshIfDue();
        String leader = await(locator.leader(CALL_TIMEOUT.toNanos())).address();
        for (int attempt = 1; ; attempt++) {
            try {
                R response =
                        awaitWhileLeader(
                                leader, send(leader, method, request, CALL_TIMEOUT.toNanos()));
                successfulCalls.incrementAndGet();
                return response;
            } catch (PdException e) {
                if (attempt == MAX_ATTEMPTS || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
                leader = newLeaderAfter(e, leader);
            }
        }
    }

    /**
     * Returns the leader that has replaced a failed one, or throws. A rejection is checked too: it
     * may have come from an unrelated server that has taken over the address.
     */
    private String newLeaderAfter(PdException failure, String failed) {
        Throwable cause = failure.getCause();
        locator.onFailure(
                failed,
                cause == null ? null : PdRedirect.leaderIn(Status.trailersFromThrowable(cause)));
        String leader;
        try {
            leader = await(locator.search(CALL_TIMEOUT.toNanos())).address();
        } catch (PdException noLeader) {
            throw noLeader.isRetryable() && !failure.isAddressTaken() ? noLeader : failure;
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
                throw noResponse(leader);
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
            throw e.getCause() instanceof PdException failure
                    ? failure
                    : PdException.unreachable(
                            "cannot call the placement driver: " + e.getCause(), e);
        }
    }

    /** Updates the members, and closes the channels to former members. */
    private void refreshIfDue() {
        long previous = refreshedNanos.get();
        long now = System.nanoTime();
        if (now - previous < PdLocator.REFRESH_INTERVAL.toNanos()
                || !refreshedNanos.compareAndSet(previous, now)) {
            return;
        }
        Set<String> inUse = locator.addresses();
        synchronized (this) {
            Map.copyOf(channels)
                    .forEach((address, channel) -> {
                        if (!inUse.contains(address)) {
                            discard(address, channel);
                        }
                    });
        }
        locator.refresh();
    }

    private synchronized ManagedChannel channel(String address) {
        if (closed) {
            throw PdException.unreachable("the store is shutting down");
        }
        return channels.computeIfAbsent(
                address,
                key -> RpcChannel.to(HostAndPort.parseReachable(key), credentials).build());
    }

    private synchronized void discard(String address, ManagedChannel channel) {
        channels.remove(address, channel);
        channel.shutdown();
    }

    /** Starts one call. The future fails with a {@link PdException}. */
    private <Q, R> CompletableFuture<R> send(
            String address, MethodDescriptor<Q, R> method, Q request, long timeoutNanos) {
        ManagedChannel channel = channel(address);
        // Skip gRPC's reconnect backoff, so that the next call reaches a restarted PD.
        if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            channel.resetConnectBackoff();
        }
        CompletableFuture<R> result = new CompletableFuture<>();
        ClientCalls.asyncUnaryCall(
                PdRedirect.withoutForwarding(channel)
                        .newCall(
                                method,
                                CallOptions.DEFAULT.withDeadlineAfter(
                                        timeoutNanos, TimeUnit.NANOSECONDS)),
                request,
                new StreamObserver<R>() {
                    @Override
                    public void onNext(R response) {
                        result.complete(response);
                    }

                    @Override
                    public void onError(Throwable error) {
                        Status.Code code = Status.fromThrowable(error).getCode();
                        if (code == Status.Code.INTERNAL) {
                            // The channel may have failed permanently (grpc/grpc-java issue 6421).
                            discard(address, channel);
                        } else if (SUSPECT_CONNECTION.contains(code)) {
                            channel.enterIdle(); // the next call resolves the name and reconnects
                        }
                        result.completeExceptionally(translate(address, error));
                    }

                    @Override
                    public void onCompleted() {
                        if (!result.isDone()) {
                            result.completeExceptionally(noResponse(address));
                        }
                    }
                });
        return result;
    }

    private static PdException noResponse(String address) {
        return PdException.unreachable("the placement driver at " + address + " has not responded");
    }

    private final class LocatorTransport implements PdLocator.Transport {
        @Override
        public CompletableFuture<GetClusterInfoResponse> clusterInfo(
                String address, long timeoutNanos) {
            return send(
                    address,
                    PlacementDriverGrpc.getGetClusterInfoMethod(),
                    GetClusterInfoRequest.getDefaultInstance(),
                    timeoutNanos);
        }

        @Override
        public RuntimeException noResponse(String address) {
            return GrpcPdClient.noResponse(address);
        }

        @Override
        public RuntimeException otherCluster(String address, long clusterId, long boundClusterId) {
            synchronized (GrpcPdClient.this) { // that server may have the PD's former IP address
                ManagedChannel channel = channels.get(address);
                if (channel != null) {
                    discard(address, channel);
                }
            }
            return PdException.rejected(
                    "the placement driver at %s belongs to cluster %s, but this store belongs to cluster %s; check the endpoints and the data directory; if the PD's data was lost, start an empty PD with --join and run 'flaredb recover pd'"
                            .formatted(
                                    address,
                                    Long.toUnsignedString(clusterId),
                                    Long.toUnsignedString(boundClusterId)));
        }

        @Override
        public RuntimeException failure(String message, boolean retryable) {
            return retryable ? PdException.unreachable(message) : PdException.rejected(message);
        }

        @Override
        public boolean isRetryable(Throwable failure) {
            return failure instanceof PdException e && e.isRetryable();
        }
    }

    private static PdException translate(String address, Throwable e) {
        Status status = Status.fromThrowable(e);
        String subject = "the placement driver at " + address;
        return switch (status.getCode()) {
            case ALREADY_EXISTS ->
                    PdException.addressTaken(
                            subject + " rejected the request: " + status.getDescription(), e);
            case FAILED_PRECONDITION, INVALID_ARGUMENT, NOT_FOUND ->
                    PdException.rejected(
                            subject + " rejected the request: " + status.getDescription(), e);
            case UNIMPLEMENTED ->
                    PdException.unsupported(
                            subject
                                    + " does not support this operation; it may be another kind of"
                                    + " server or an older version",
                            e);
            case OK,
                    CANCELLED,
                    UNKNOWN,
                    DEADLINE_EXCEEDED,
                    PERMISSION_DENIED,
                    RESOURCE_EXHAUSTED,
                    ABORTED,
                    OUT_OF_RANGE,
                    INTERNAL,
                    UNAVAILABLE,
                    DATA_LOSS,
                    UNAUTHENTICATED ->
                    PdException.unreachable(subject + " " + describeFailure(status), e);
        };
    }

    /** Describes a failed call in the same words as the Java client. */
    static String describeFailure(Status status) {
        String reason = ConnectFailures.describe(status);
        return reason != null
                ? "cannot be reached: " + reason
                : "did not respond: " + status.getCode() + " " + status.getDescription();
    }
}
