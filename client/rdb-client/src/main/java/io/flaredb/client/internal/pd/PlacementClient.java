package io.flaredb.client.internal.pd;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.pd.ScanRegionsResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/** Queries the placement driver for the cluster ID and for routes. Thread-safe. */
public final class PlacementClient {
    private static final int REGIONS_PER_CALL = 1_000;

    private final PdConnection connection;
    private final RetryLoop retry;

    public PlacementClient(PdConnection connection, RetryLoop retry) {
        this.connection = connection;
        this.retry = retry;
    }

    /** Returns a description of the placement driver for error messages. */
    public String name() {
        return PdConnection.name(connection.locator().lastAddress());
    }

    /** Returns the error message for a caller whose deadline passed while it waited for a call. */
    public String describeTimeout() {
        return connection.describeTimeout(connection.locator().lastAddress());
    }

    /** Returns the cluster ID, or 0 before the first response. */
    public long cachedClusterId() {
        return connection.locator().clusterId();
    }

    public CompletableFuture<Long> clusterId(Deadline deadline) {
        return connection.locator().isBound()
                ? CompletableFuture.completedFuture(cachedClusterId())
                : clusterInfo(deadline).thenApply(GetClusterInfoResponse::getClusterId);
    }

    /** Returns the leader's view of the members or, if no leader responds, another server's. */
    CompletableFuture<GetClusterInfoResponse> clusterInfo(Deadline deadline) {
        return callWithRetry(
                        deadline,
                        Duration.ZERO,
                        attempt -> connection.locator().anyServer(attempt.remainingNanos()))
                .thenApply(server -> server.info());
    }

    /**
     * Retries until a response arrives. Each attempt gets only part of the timeout, because its
     * connection may be half-open; the next attempt uses a new connection.
     *
     * @param minAttempt the lower limit for that part
     * @param attempt receives the deadline of one attempt
     */
    <R> CompletableFuture<R> callWithRetry(
            Deadline deadline,
            Duration minAttempt,
            Function<Deadline, CompletableFuture<R>> attempt) {
        AtomicInteger timedOutAttempts = new AtomicInteger();
        return retry.run(
                deadline,
                () -> {
                    long nanos =
                            Math.min(
                                    deadline.remainingNanos(),
                                    Math.max(
                                            minAttempt.toNanos(),
                                            AttemptTimeouts.nanos(
                                                    deadline, timedOutAttempts.get())));
                    Deadline attemptDeadline = Deadline.after(Duration.ofNanos(nanos));
                    return attempt.apply(attemptDeadline)
                            .whenComplete((response, error) -> {
                                if (error != null && attemptDeadline.isExpired()) {
                                    timedOutAttempts.incrementAndGet();
                                }
                            });
                });
    }

    /**
     * Makes one attempt to look up the route of a key. Transient failures are {@link
     * RetryableException}s.
     */
    public CompletableFuture<RegionRoute> route(Bytes key, Deadline deadline) {
        return connection
                .callLeader(
                        PlacementDriverGrpc.getGetRegionMethod(),
                        cluster ->
                                GetRegionRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setKey(KvMessageMapper.toProto(key))
                                        .build(),
                        deadline)
                .thenApply(this::fromResponse);
    }

    private RegionRoute fromResponse(GetRegionResponse response) {
        long cluster = checkClusterId(response.getClusterId());
        if (!response.hasRoute()) {
            throw new RetryableException(
                    "cluster "
                            + Long.toUnsignedString(cluster)
                            + (connection.locator().isBound()
                                    ? " has no route for the key yet"
                                    : " has no store yet"));
        }
        pinClusterId(cluster);
        return response.getRoute();
    }

    /**
     * Binds this client to a cluster permanently, because it has received a route.
     *
     * @throws RequestRejectedException if it is already bound to another cluster
     */
    public void pinClusterId(long responseClusterId) {
        connection.locator().bind(responseClusterId);
        checkClusterId(responseClusterId);
    }

    /** Makes one attempt to list a region. Its range is only for display. */
    public CompletableFuture<Optional<RegionRoute>> listedRegion(long regionId, Deadline deadline) {
        var request =
                ScanRegionsRequest.newBuilder()
                        .setListing(true)
                        .setStartRegionId(regionId)
                        .setLimit(1);
        return scanRegions(request.build(), deadline)
                .thenApply(response ->
                        response.getRoutesList().stream()
                                .filter(route -> route.getRegion().getId() == regionId)
                                .findAny());
    }

    /**
     * Makes one attempt to look up the route of a region. The future fails with {@link
     * InvalidRequestException} if the region does not exist.
     */
    public CompletableFuture<RegionRoute> routeOfRegion(long regionId, Deadline deadline) {
        return routeFrom(Bytes.EMPTY, regionId, deadline);
    }

    private CompletableFuture<RegionRoute> routeFrom(
            Bytes startKey, long regionId, Deadline deadline) {
        return scanRegions(startKey, deadline)
                .thenCompose(response -> {
                    checkClusterId(response.getClusterId());
                    Bytes end = Bytes.EMPTY;
                    for (RegionRoute route : response.getRoutesList()) {
                        if (route.getRegion().getId() == regionId) {
                            pinClusterId(response.getClusterId());
                            return CompletableFuture.completedFuture(route);
                        }
                        end = KvMessageMapper.toBytes(route.getRegion().getEndKey());
                    }
                    if (end.isEmpty()) {
                        throw new InvalidRequestException(
                                "region " + Long.toUnsignedString(regionId) + " does not exist");
                    }
                    return routeFrom(end, regionId, deadline);
                });
    }

    /** Makes one attempt to fetch the routes of up to 1,000 regions in key order. */
    public CompletableFuture<List<RegionRoute>> routesFrom(Bytes startKey, Deadline deadline) {
        return scanRegions(startKey, deadline).thenApply(ScanRegionsResponse::getRoutesList);
    }

    private CompletableFuture<ScanRegionsResponse> scanRegions(Bytes startKey, Deadline deadline) {
        return scanRegions(
                ScanRegionsRequest.newBuilder()
                        .setStartKey(KvMessageMapper.toProto(startKey))
                        .build(),
                deadline);
    }

    CompletableFuture<ScanRegionsResponse> scanRegions(
            ScanRegionsRequest request, Deadline deadline) {
        return connection.callLeader(
                PlacementDriverGrpc.getScanRegionsMethod(),
                cluster ->
                        request.toBuilder()
                                .setClusterId(cluster)
                                .setLimit(
                                        request.getLimit() == 0
                                                ? REGIONS_PER_CALL
                                                : request.getLimit())
                                .build(),
                deadline);
    }

    /**
     * Returns the cluster ID of a response.
     *
     * @throws RequestRejectedException if this client is bound to another cluster
     */
    long checkClusterId(long responseClusterId) {
        RuntimeException otherCluster =
                connection.checkClusterId(connection.locator().lastAddress(), responseClusterId);
        if (otherCluster != null) {
            throw otherCluster;
        }
        return responseClusterId;
    }
}
