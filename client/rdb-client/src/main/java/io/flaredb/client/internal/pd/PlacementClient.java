package io.flaredb.client.internal.pd;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.MemberProbe.Result;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.auth.CreateTokenResponse;
import io.flaredb.proto.auth.PolicyChangeResponse;
import io.flaredb.proto.auth.WhoAmIRequest;
import io.flaredb.proto.kv.MessageFields;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.pd.ScanRegionsResponse;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/** Queries the placement driver for cluster, store and region metadata. Thread-safe. */
public final class PlacementClient {
    private static final int REGIONS_PER_CALL = 1_000;
    private static final long MEMBER_PROBE_NANOS = Duration.ofSeconds(1).toNanos();

    /** Allows a second for the commit that precedes the confirmation. */
    private static final Duration MIN_POLICY_ATTEMPT =
            ProtocolTimeouts.POLICY_CONFIRMATION.plusSeconds(1);

    /** The leader waits several seconds for the stores that do not respond. */
    private static final Duration MIN_RECOVERY_ATTEMPT = Duration.ofSeconds(15);

    private final PdConnection connection;
    private final RetryLoop retry;

    /** Creates the client. It refreshes the members until the channels or the timer are closed. */
    public PlacementClient(
            List<HostAndPort> endpoints, ChannelPool channels, RetryLoop retry, Timer timer) {
        this.connection = new PdConnection(endpoints, channels, timer);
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

    PdConnection connection() {
        return connection;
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
    public CompletableFuture<GetClusterInfoResponse> clusterInfo(Deadline deadline) {
        return callWithRetry(
                        deadline,
                        attempt -> connection.locator().anyServer(attempt.remainingNanos()))
                .thenApply(server -> server.info());
    }

    /** Asks each known member whether it responds as that member. */
    public CompletableFuture<List<MemberProbe>> probeMembers(Deadline deadline) {
        return clusterInfo(deadline)
                .thenCompose(info -> {
                    List<CompletableFuture<MemberProbe>> probes =
                            info.getMembersList().stream()
                                    .map(member ->
                                            member.getId() == info.getResponder().getId()
                                                    ? CompletableFuture.completedFuture(
                                                            resultOf(member, info))
                                                    : probeAnyRoute(member, deadline))
                                    .toList();
                    return Futures.forEach(probes, probe -> probe)
                            .thenApply(_ -> probes.stream().map(CompletableFuture::join).toList());
                });
    }

    /** A member that only this client cannot reach is not a problem of the cluster. */
    private CompletableFuture<MemberProbe> probeAnyRoute(PdMember member, Deadline deadline) {
        CompletableFuture<MemberProbe> first = probe(member, deadline);
        return first.thenCompose(result ->
                result.isUp()
                        ? first
                        : connection
                                .searchRoute(member.getAddress(), deadline)
                                .thenCompose(relayed -> relayed ? probe(member, deadline) : first));
    }

    private CompletableFuture<MemberProbe> probe(PdMember member, Deadline deadline) {
        long timeoutNanos = Math.min(MEMBER_PROBE_NANOS, deadline.remainingNanos());
        return Futures.started(() -> connection.clusterInfo(member.getAddress(), timeoutNanos))
                .handle((info, error) -> resultOf(member, info));
    }

    private static MemberProbe resultOf(
            PdMember member, @Nullable GetClusterInfoResponse response) {
        if (response == null) {
            return new MemberProbe(member.getId(), member.getAddress(), Result.SILENT, "");
        }
        Result result =
                response.getResponder().getId() == member.getId() ? Result.UP : Result.WIPED;
        return new MemberProbe(
                member.getId(), member.getAddress(), result, response.getImpairment());
    }

    /**
     * Calls a read-only RPC of the leader with the cluster ID, and retries it until a response
     * arrives.
     */
    public <Q, R> CompletableFuture<R> call(
            MethodDescriptor<Q, R> method, Q request, Deadline deadline) {
        return callWithRetry(
                deadline,
                minAttempt(method),
                attempt ->
                        connection.callLeader(
                                method, cluster -> inCluster(cluster, request), attempt));
    }

    private static <Q> Q inCluster(long clusterId, Q request) {
        return request instanceof WhoAmIRequest
                ? request
                : MessageFields.with(request, "cluster_id", clusterId);
    }

    /**
     * Returns how long an attempt must be able to wait, because the leader waits for other servers.
     */
    private static Duration minAttempt(MethodDescriptor<?, ?> method) {
        Object response = MessageFields.empty(method.getResponseMarshaller());
        if (response instanceof PolicyChangeResponse || response instanceof CreateTokenResponse) {
            return MIN_POLICY_ATTEMPT;
        }
        return response instanceof RecoverRegionsResponse ? MIN_RECOVERY_ATTEMPT : Duration.ZERO;
    }

    /**
     * Like {@link #call}, for an idempotent RPC that changes metadata. The future fails with {@link
     * OutcomeUnknownException} if no response arrives although the leader may have received it.
     *
     * @param unknownOutcome starts that exception's message, for example "the store may have been
     *     removed"
     */
    public <Q, R> CompletableFuture<R> change(
            MethodDescriptor<Q, R> method, Q request, String unknownOutcome, Deadline deadline) {
        AtomicReference<@Nullable Throwable> unresolved = new AtomicReference<>();
        return callWithRetry(
                        deadline,
                        minAttempt(method),
                        attempt -> {
                            AtomicBoolean foundLeader = new AtomicBoolean();
                            LongFunction<Q> tracked =
                                    cluster -> {
                                        foundLeader.set(true);
                                        return inCluster(cluster, request);
                                    };
                            return connection
                                    .callLeader(method, tracked, attempt)
                                    .whenComplete((response, error) -> {
                                        if (error != null
                                                && foundLeader.get()
                                                && Futures.unwrap(error).getCause()
                                                        instanceof CallFailedException failed
                                                && failed.maybeSent()
                                                && !ErrorClassifier.isDenial(failed.status())) {
                                            unresolved.set(Futures.unwrap(error));
                                        }
                                    });
                        })
                .exceptionally(error -> {
                    Throwable cause = Futures.unwrap(error);
                    Throwable sent = unresolved.get();
                    if (sent == null
                            || !(cause instanceof UnavailableException
                                    || cause instanceof AccessDeniedException)) {
                        throw new CompletionException(cause);
                    }
                    // A later attempt may not have been sent, which says nothing about the outcome.
                    String reason =
                            cause instanceof UnavailableException
                                    ? sent.getMessage() + deadline.remoteTimeoutSuffix()
                                    : cause.getMessage();
                    throw new OutcomeUnknownException(unknownOutcome + ": " + reason, cause);
                });
    }

    /**
     * Retries until a response arrives. Each attempt gets only part of the timeout, because its
     * connection may be half-open; the next attempt uses a new connection.
     *
     * @param attempt receives the deadline of one attempt
     */
    private <R> CompletableFuture<R> callWithRetry(
            Deadline deadline, Function<Deadline, CompletableFuture<R>> attempt) {
        return callWithRetry(deadline, Duration.ZERO, attempt);
    }

    /** Like the other overload, but gives each attempt at least {@code minAttempt}. */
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

    public CompletableFuture<List<StoreInfo>> stores(Deadline deadline) {
        return storesFrom(new ArrayList<>(), 0, deadline);
    }

    private CompletableFuture<List<StoreInfo>> storesFrom(
            List<StoreInfo> found, long startStoreId, Deadline deadline) {
        return call(
                        PlacementDriverGrpc.getListStoresMethod(),
                        ListStoresRequest.newBuilder().setStartStoreId(startStoreId).build(),
                        deadline)
                .thenCompose(page -> {
                    checkClusterId(page.getClusterId());
                    page.getStoresList().stream().map(ClusterInfoMapper::store).forEach(found::add);
                    return page.getNextStoreId() == 0
                            ? CompletableFuture.completedFuture(List.copyOf(found))
                            : storesFrom(found, page.getNextStoreId(), deadline);
                });
    }

    public CompletableFuture<List<RegionInfo>> regions(Deadline deadline) {
        return regionsAfter(new ArrayList<>(), deadline);
    }

    private CompletableFuture<List<RegionInfo>> regionsAfter(
            List<RegionInfo> found, Deadline deadline) {
        var request = ScanRegionsRequest.newBuilder().setListing(true);
        if (!found.isEmpty()) { // an older PD continues at the key
            request.setStartRegionId(found.getLast().id())
                    .setStartKey(KvMessageMapper.toProto(found.getLast().range().endExclusive()));
        }
        ScanRegionsRequest page = request.build();
        return callWithRetry(deadline, attemptDeadline -> scanRegions(page, attemptDeadline))
                .thenCompose(response -> {
                    if (response.getRoutesCount() > 0) {
                        removeFrom(found, response.getRoutes(0).getRegion().getId());
                    }
                    response.getRoutesList().stream()
                            .map(ClusterInfoMapper::region)
                            .forEach(region -> append(found, region));
                    Bytes end =
                            response.getRoutesCount() == 0
                                    ? Bytes.EMPTY // the cluster has no regions yet
                                    : found.get(found.size() - 1).range().endExclusive();
                    return end.isEmpty()
                            ? CompletableFuture.completedFuture(List.copyOf(found))
                            : regionsAfter(found, deadline);
                });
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

    /** Removes the regions of earlier pages that a page repeats. */
    private static void removeFrom(List<RegionInfo> found, long regionId) {
        int index = Lists.transform(found, RegionInfo::id).lastIndexOf(regionId);
        if (index >= 0) {
            found.subList(index, found.size()).clear();
        }
    }

    /** Replaces the regions of earlier pages that have since been merged into {@code region}. */
    private static void append(List<RegionInfo> found, RegionInfo region) {
        while (!found.isEmpty()
                && !found.getLast().range().isEmpty()
                && region.range().contains(found.get(found.size() - 1).range().startInclusive())) {
            found.remove(found.size() - 1);
        }
        found.add(region);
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

    private CompletableFuture<ScanRegionsResponse> scanRegions(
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
    private long checkClusterId(long responseClusterId) {
        RuntimeException otherCluster =
                connection.checkClusterId(connection.locator().lastAddress(), responseClusterId);
        if (otherCluster != null) {
            throw otherCluster;
        }
        return responseClusterId;
    }
}
