package io.flaredb.client.pd;

import com.google.common.net.HostAndPort;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RegionInfo;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.StoreInfo;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.AttemptTimeouts;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.retry.SingleFlight;
import io.flaredb.client.spi.ClusterInfoMapper;
import io.flaredb.client.spi.KvMessageMapper;
import io.flaredb.client.transport.CallFailedException;
import io.flaredb.client.transport.ChannelPool;
import io.flaredb.client.transport.ErrorClassifier;
import io.flaredb.client.transport.UnaryCall;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.ListStoresResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RemoveStoreRequest;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.pd.ScanRegionsResponse;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/** Asks the placement driver about cluster, stores and regions. Thread-safe. */
public final class PlacementClient {
    private static final int REGIONS_PER_CALL = 1_000;

    /** A call that took as long and failed did so for want of an answer. */
    private static final long HANGING_NANOS = AttemptTimeouts.MIN_NANOS;

    private final HostAndPort address;
    private final ChannelPool channels;
    private final RetryLoop retry;
    private final SingleFlight<Long> learning = new SingleFlight<>();
    private volatile long clusterId; // 0: not learnt yet; may change until it has served

    /**
     * Whether anything has come from the cluster that must not be mixed up with another's. Until
     * then the placement driver may have been started before its disk was there, and have begun a
     * new cluster, which nobody will see again.
     */
    private volatile boolean hasServed;

    public PlacementClient(HostAndPort address, ChannelPool channels, RetryLoop retry) {
        this.address = address;
        this.channels = channels;
        this.retry = retry;
    }

    /** Whom the calls go to, for a message. */
    public String name() {
        return "placement driver at " + address;
    }

    HostAndPort address() {
        return address;
    }

    /** The cluster's id; 0 before the first answer. */
    public long learntClusterId() {
        return clusterId;
    }

    public CompletableFuture<Long> clusterId(Deadline deadline) {
        return ask(deadline, this::learnClusterId);
    }

    /**
     * Asks until there is an answer. An attempt waits for part of the time only: its connection may
     * be dead without knowing, and the next one goes over another.
     *
     * @param attempt given the deadline of one attempt
     */
    private <A> CompletableFuture<A> ask(
            Deadline deadline, Function<Deadline, CompletableFuture<A>> attempt) {
        AtomicInteger timedOutAttempts = new AtomicInteger();
        return retry.run(
                deadline,
                () -> {
                    long nanos =
                            Math.min(
                                    deadline.remainingNanos(),
                                    AttemptTimeouts.nanos(deadline, timedOutAttempts.get()));
                    Deadline part = Deadline.after(Duration.ofNanos(nanos));
                    return attempt.apply(part)
                            .whenComplete((answer, error) -> {
                                if (error != null && part.isExpired()) {
                                    timedOutAttempts.incrementAndGet();
                                }
                            });
                });
    }

    /** One attempt. */
    private CompletableFuture<Long> learnClusterId(Deadline deadline) {
        if (hasServed) {
            return CompletableFuture.completedFuture(clusterId);
        }
        return learning.join(
                () ->
                        this.<GetClusterInfoRequest, GetClusterInfoResponse>once(
                                        PlacementDriverGrpc.getGetClusterInfoMethod(),
                                        GetClusterInfoRequest.getDefaultInstance(),
                                        deadline)
                                .thenApply(info -> checked(info.getClusterId())),
                deadline,
                name());
    }

    /**
     * Where a key lives; one attempt, fails with {@link RetryableException} where worth another.
     */
    public CompletableFuture<RegionRoute> route(Bytes key, Deadline deadline) {
        return learnClusterId(deadline)
                .thenCompose(cluster ->
                        once(
                                PlacementDriverGrpc.getGetRegionMethod(),
                                GetRegionRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setKey(KvMessageMapper.toProto(key))
                                        .build(),
                                deadline))
                .thenApply(this::known);
    }

    private RegionRoute known(GetRegionResponse response) {
        long cluster = checked(response.getClusterId());
        if (!response.hasRoute()) {
            throw new RetryableException(
                    "cluster " + Long.toUnsignedString(cluster) + " has no store yet");
        }
        serves(cluster);
        return response.getRoute();
    }

    /**
     * From now on no other cluster will do.
     *
     * @throws RequestRejectedException as {@link #checked}
     */
    synchronized void serves(long answered) {
        checked(answered);
        hasServed = true;
    }

    public CompletableFuture<List<StoreInfo>> stores(Deadline deadline) {
        return ask(
                deadline,
                part ->
                        learnClusterId(part)
                                .thenCompose(cluster -> listStores(cluster, part))
                                .thenApply(this::known));
    }

    private CompletableFuture<ListStoresResponse> listStores(long cluster, Deadline deadline) {
        return once(
                PlacementDriverGrpc.getListStoresMethod(),
                ListStoresRequest.newBuilder().setClusterId(cluster).build(),
                deadline);
    }

    private List<StoreInfo> known(ListStoresResponse response) {
        checked(response.getClusterId());
        return response.getStoresList().stream().map(ClusterInfoMapper::store).toList();
    }

    /** May be repeated, so it is until there is an answer. */
    public CompletableFuture<Void> removeStore(long storeId, Deadline deadline) {
        AtomicBoolean maybeDone = new AtomicBoolean();
        return ask(
                        deadline,
                        part ->
                                learnClusterId(part)
                                        .thenCompose(cluster ->
                                                removeStore(cluster, storeId, part, maybeDone)))
                .exceptionally(error -> {
                    Throwable cause = Futures.unwrap(error);
                    throw cause instanceof UnavailableException && maybeDone.get()
                            ? new OutcomeUnknownException(
                                    "the store may have been removed: " + cause.getMessage(), cause)
                            : new CompletionException(cause);
                });
    }

    private CompletableFuture<Void> removeStore(
            long cluster, long storeId, Deadline deadline, AtomicBoolean maybeDone) {
        return once(
                        PlacementDriverGrpc.getRemoveStoreMethod(),
                        RemoveStoreRequest.newBuilder()
                                .setClusterId(cluster)
                                .setStoreId(storeId)
                                .build(),
                        deadline)
                .whenComplete((done, error) -> {
                    if (error != null
                            && Futures.unwrap(error).getCause()
                                    instanceof CallFailedException failed
                            && failed.maybeSent()) {
                        maybeDone.set(true);
                    }
                })
                .thenAccept(done -> {});
    }

    public CompletableFuture<List<RegionInfo>> regions(Deadline deadline) {
        return regionsFrom(new ArrayList<>(), Bytes.EMPTY, deadline);
    }

    private CompletableFuture<List<RegionInfo>> regionsFrom(
            List<RegionInfo> found, Bytes startKey, Deadline deadline) {
        return ask(deadline, part -> scanRegions(startKey, part))
                .thenCompose(response -> {
                    response.getRoutesList().stream()
                            .map(ClusterInfoMapper::region)
                            .forEach(found::add);
                    Bytes end =
                            response.getRoutesCount() == 0
                                    ? Bytes.EMPTY // the cluster has no regions yet
                                    : found.get(found.size() - 1).range().endExclusive();
                    return end.isEmpty()
                            ? CompletableFuture.completedFuture(List.copyOf(found))
                            : regionsFrom(found, end, deadline);
                });
    }

    /**
     * Where a region lives; one attempt.
     *
     * @throws InvalidRequestException in the future, if there is no such region
     */
    public CompletableFuture<RegionRoute> routeOfRegion(long regionId, Deadline deadline) {
        return routeFrom(Bytes.EMPTY, regionId, deadline);
    }

    private CompletableFuture<RegionRoute> routeFrom(
            Bytes startKey, long regionId, Deadline deadline) {
        return scanRegions(startKey, deadline)
                .thenCompose(response -> {
                    checked(response.getClusterId());
                    Bytes end = Bytes.EMPTY;
                    for (RegionRoute route : response.getRoutesList()) {
                        if (route.getRegion().getId() == regionId) {
                            serves(response.getClusterId());
                            return CompletableFuture.completedFuture(route);
                        }
                        end = KvMessageMapper.toBytes(route.getRegion().getEndKey());
                    }
                    if (end.isEmpty()) {
                        throw new InvalidRequestException(
                                "there is no region " + Long.toUnsignedString(regionId));
                    }
                    return routeFrom(end, regionId, deadline);
                });
    }

    /** The routes of up to a thousand regions in key order; one attempt. */
    public CompletableFuture<List<RegionRoute>> routesFrom(Bytes startKey, Deadline deadline) {
        return scanRegions(startKey, deadline).thenApply(ScanRegionsResponse::getRoutesList);
    }

    private CompletableFuture<ScanRegionsResponse> scanRegions(Bytes startKey, Deadline deadline) {
        return learnClusterId(deadline)
                .thenCompose(cluster ->
                        once(
                                PlacementDriverGrpc.getScanRegionsMethod(),
                                ScanRegionsRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setStartKey(KvMessageMapper.toProto(startKey))
                                        .setLimit(REGIONS_PER_CALL)
                                        .build(),
                                deadline));
    }

    /**
     * The first cluster that has served this client is the one it is for.
     *
     * @throws RequestRejectedException if another one has answered
     */
    synchronized long checked(long answered) {
        if (!hasServed) {
            clusterId = answered;
        }
        if (answered != clusterId) {
            throw new RequestRejectedException(
                    name()
                            + " belongs to cluster "
                            + Long.toUnsignedString(answered)
                            + ": this client works with cluster "
                            + Long.toUnsignedString(clusterId));
        }
        return answered;
    }

    /** A call that was begun then got no answer: the next one is to find a connection. */
    void failed(long startNanos) {
        if (System.nanoTime() - startNanos > HANGING_NANOS) {
            channels.reconnect(address);
        } else {
            channels.retryConnecting(address);
        }
    }

    private <Q, A> CompletableFuture<A> once(
            MethodDescriptor<Q, A> method, Q request, Deadline deadline) {
        long startNanos = System.nanoTime();
        return UnaryCall.start(channels.to(address), method, request, deadline.remainingNanos())
                .result()
                .handle((answer, error) -> {
                    if (error instanceof CallFailedException failed) {
                        failed(startNanos);
                        throw ErrorClassifier.ofRead(name(), failed);
                    }
                    return answer;
                });
    }
}
