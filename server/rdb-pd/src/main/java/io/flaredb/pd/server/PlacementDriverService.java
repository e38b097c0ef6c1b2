package io.flaredb.pd.server;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.AddMemberResponse;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.AdvanceTsoResponse;
import io.flaredb.proto.pd.AllocatePeerIdRequest;
import io.flaredb.proto.pd.AllocatePeerIdResponse;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.DecommissionStoreResponse;
import io.flaredb.proto.pd.GetActivityRequest;
import io.flaredb.proto.pd.GetActivityResponse;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetConfigRequest;
import io.flaredb.proto.pd.GetConfigResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.GetStoreRequest;
import io.flaredb.proto.pd.GetStoreResponse;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.ListEventsRequest;
import io.flaredb.proto.pd.ListEventsResponse;
import io.flaredb.proto.pd.ListMembersRequest;
import io.flaredb.proto.pd.ListMembersResponse;
import io.flaredb.proto.pd.ListSchedulersRequest;
import io.flaredb.proto.pd.ListSchedulersResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.ListStoresResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RecordBackupRequest;
import io.flaredb.proto.pd.RecordBackupResponse;
import io.flaredb.proto.pd.RecoverRegionsRequest;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionHeartbeatBatch;
import io.flaredb.proto.pd.RegionHeartbeatBatchResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.RemoveMemberResponse;
import io.flaredb.proto.pd.RemoveStoreRequest;
import io.flaredb.proto.pd.RemoveStoreResponse;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.pd.ScanRegionsResponse;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.SetRegionSettingResponse;
import io.flaredb.proto.pd.SetReplicasRequest;
import io.flaredb.proto.pd.SetReplicasResponse;
import io.flaredb.proto.pd.SetSchedulerPausedRequest;
import io.flaredb.proto.pd.SetSchedulerPausedResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import io.flaredb.proto.pd.TransferPdLeaderResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Implements the gRPC service of pdpb.proto: validates requests, calls the {@link PlacementDriver},
 * and maps its errors.
 *
 * <p>Every request except GetClusterInfo waits for a confirmation of the leadership. Otherwise a
 * deposed leader could return stale results, or reject a store that registered with its successor.
 */
final class PlacementDriverService extends PlacementDriverGrpc.PlacementDriverImplBase {
    static final Status SHUTTING_DOWN =
            Status.UNAVAILABLE.withDescription("the placement driver is shutting down");

    /** Well below gRPC's default message limit of 4 MiB. */
    private static final int MAX_PAGE_BYTES = 1024 * 1024;

    private static final int MAX_RECOVERY_CALLS = 4;
    private static final int MAX_PAGE_STORES = 256;

    /** The largest valid write is a bootstrap request with 1 MiB of split keys. */
    private static final int MAX_WRITE_BYTES = 2 * 1024 * 1024;

    private static final int MAX_QUEUED_BYTES = 16 * 1024 * 1024;

    private final Semaphore queueBytes = new Semaphore(MAX_QUEUED_BYTES);
    private final Semaphore recoveryCalls = new Semaphore(MAX_RECOVERY_CALLS);
    private final PdNode node;
    private final TsoMetrics tsoMetrics;
    private final MembershipService membership;
    private final MetadataWriteExecutor writes = new MetadataWriteExecutor();
    private final Set<TsoStream> streams = ConcurrentHashMap.newKeySet();
    private volatile boolean shuttingDown;

    PlacementDriverService(PdNode node, MembershipService membership) {
        this.membership = membership;
        this.node = node;
        this.tsoMetrics = new TsoMetrics(node.options().environment());
    }

    /** Closes the timestamp streams and waits up to {@code timeout} for queued metadata writes. */
    void finish(Duration timeout) {
        shuttingDown = true;
        streams.forEach(stream -> stream.end(SHUTTING_DOWN));
        writes.finish(timeout);
    }

    @Override
    public void getClusterInfo(
            GetClusterInfoRequest request, StreamObserver<GetClusterInfoResponse> observer) {
        complete(observer, node::info);
    }

    @Override
    public void listMembers(
            ListMembersRequest request, StreamObserver<ListMembersResponse> observer) {
        membership.list(request, observer);
    }

    @Override
    public void addMember(AddMemberRequest request, StreamObserver<AddMemberResponse> observer) {
        membership.add(request, observer);
    }

    @Override
    public void removeMember(
            RemoveMemberRequest request, StreamObserver<RemoveMemberResponse> observer) {
        membership.remove(request, observer);
    }

    @Override
    public void transferPdLeader(
            TransferPdLeaderRequest request, StreamObserver<TransferPdLeaderResponse> observer) {
        membership.transferLeader(request, observer);
    }

    @Override
    public void getTso(GetTsoRequest request, StreamObserver<GetTsoResponse> observer) {
        String user = CallerIdentity.current().userName();
        long startNanos = tsoMetrics.startNanos();
        respond(
                observer,
                driver ->
                        tsoMetrics.record(startNanos, allocate(driver, user, request.getCount())));
    }

    @Override
    public StreamObserver<GetTsoRequest> streamTso(StreamObserver<GetTsoResponse> responses) {
        String user = CallerIdentity.current().userName();
        TsoStream stream =
                new TsoStream(
                        () -> {
                            long startNanos = tsoMetrics.startNanos();
                            return node.confirmLeadership()
                                    .thenApply(driver ->
                                            count ->
                                                    tsoMetrics.record(
                                                            startNanos,
                                                            allocate(driver, user, count)));
                        },
                        (ServerCallStreamObserver<GetTsoResponse>) responses,
                        streams::remove);
        streams.add(stream);
        if (shuttingDown) { // A concurrent finish() may have missed this stream.
            stream.end(SHUTTING_DOWN);
        }
        return stream;
    }

    @Override
    public void registerStore(
            RegisterStoreRequest request, StreamObserver<RegisterStoreResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    if (request.getAddress().isEmpty()) {
                        throw new IllegalArgumentException(
                                "address is empty; a store must register its host:port");
                    }
                    return driver.registerStore(request);
                });
    }

    @Override
    public void bootstrap(BootstrapRequest request, StreamObserver<BootstrapResponse> observer) {
        submitWrite(request, observer, driver -> driver.bootstrap(request));
    }

    @Override
    public void storeHeartbeat(
            StoreHeartbeatRequest request, StreamObserver<StoreHeartbeatResponse> observer) {
        submitWrite(
                request,
                observer,
                // Not queued, so a stalled disk does not make stores appear down.
                driver -> driver.markStoreUp(request),
                driver ->
                        driver.storeHeartbeat(request).toBuilder()
                                .setCheckpoint(driver.checkpoint())
                                .build());
    }

    @Override
    public void regionHeartbeat(
            RegionHeartbeatBatch request, StreamObserver<RegionHeartbeatBatchResponse> observer) {
        submitWrite(
                request,
                observer,
                driver ->
                        RegionHeartbeatBatchResponse.newBuilder()
                                .addAllResponses(
                                        driver.regionHeartbeats(request.getHeartbeatsList()))
                                .build());
    }

    @Override
    public void allocateSplit(
            AllocateSplitRequest request, StreamObserver<AllocateSplitResponse> observer) {
        submitWrite(request, observer, driver -> driver.allocateSplit(request));
    }

    @Override
    public void setRegionSetting(
            SetRegionSettingRequest request, StreamObserver<SetRegionSettingResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.setRegionSetting(request);
                    return SetRegionSettingResponse.getDefaultInstance();
                });
    }

    @Override
    public void allocatePeerId(
            AllocatePeerIdRequest request, StreamObserver<AllocatePeerIdResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return AllocatePeerIdResponse.newBuilder()
                            .setPeerId(driver.allocatePeerId())
                            .build();
                });
    }

    @Override
    public void getRegion(GetRegionRequest request, StreamObserver<GetRegionResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    GetRegionResponse.Builder response =
                            GetRegionResponse.newBuilder().setClusterId(driver.clusterId());
                    driver.route(bound("key", request.getKey())).ifPresent(response::setRoute);
                    return response.build();
                });
    }

    @Override
    public void scanRegions(
            ScanRegionsRequest request, StreamObserver<ScanRegionsResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    KeyRange range =
                            new KeyRange(
                                    bound("start_key", request.getStartKey()),
                                    bound("end_key", request.getEndKey()));
                    List<RegionRoute> routes = driver.scanRegions(range, request.getLimit());
                    List<RegionRoute> page = firstPage(routes, request.getLimit());
                    return ScanRegionsResponse.newBuilder()
                            .setClusterId(driver.clusterId())
                            .addAllRoutes(page)
                            .setMore(
                                    page.size() < routes.size()
                                            || (page.size() == request.getLimit()
                                                    && !page.getLast()
                                                            .getRegion()
                                                            .getEndKey()
                                                            .isEmpty()))
                            .build();
                });
    }

    @Override
    public void getActivity(
            GetActivityRequest request, StreamObserver<GetActivityResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return GetActivityResponse.newBuilder()
                            .addAllSamples(driver.activity(request.getAfterMs()))
                            .build();
                });
    }

    @Override
    public void listEvents(ListEventsRequest request, StreamObserver<ListEventsResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return ListEventsResponse.newBuilder().addAllEvents(driver.events()).build();
                });
    }

    @Override
    public void getStore(GetStoreRequest request, StreamObserver<GetStoreResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return GetStoreResponse.newBuilder()
                            .setStore(driver.store(request.getStoreId()))
                            .build();
                });
    }

    @Override
    public void removeStore(
            RemoveStoreRequest request, StreamObserver<RemoveStoreResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    driver.removeStore(request.getStoreId());
                    return RemoveStoreResponse.getDefaultInstance();
                });
    }

    /** Runs on its own thread, because heartbeats must not wait while it queries the stores. */
    @Override
    public void recoverRegions(
            RecoverRegionsRequest request, StreamObserver<RecoverRegionsResponse> observer) {
        ServerCallStreamObserver<RecoverRegionsResponse> call = cancellable(observer);
        if (!recoveryCalls.tryAcquire()) {
            call.onError(
                    Status.RESOURCE_EXHAUSTED
                            .withDescription("too many recoveries are in progress; retry later")
                            .asRuntimeException());
            return;
        }
        Thread.ofVirtual()
                .name("recover-regions")
                .start(() ->
                        complete(
                                call,
                                () -> {
                                    try {
                                        return node.confirmLeadership()
                                                .join()
                                                .recoverRegions(request);
                                    } finally {
                                        recoveryCalls.release();
                                    }
                                }));
    }

    @Override
    public void decommissionStore(
            DecommissionStoreRequest request, StreamObserver<DecommissionStoreResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    if (request.getCancel()) {
                        driver.scheduling().cancelDecommission(request.getStoreId());
                    } else {
                        driver.scheduling().decommission(request.getStoreId());
                    }
                    return DecommissionStoreResponse.getDefaultInstance();
                });
    }

    @Override
    public void getConfig(GetConfigRequest request, StreamObserver<GetConfigResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return driver.scheduling().config();
                });
    }

    @Override
    public void advanceTso(AdvanceTsoRequest request, StreamObserver<AdvanceTsoResponse> observer) {
        submitWrite(request, observer, driver -> driver.advanceTso(request));
    }

    @Override
    public void recordBackup(
            RecordBackupRequest request, StreamObserver<RecordBackupResponse> observer) {
        submitWrite(request, observer, driver -> driver.recordBackup(request.getClusterId()));
    }

    @Override
    public void setReplicas(
            SetReplicasRequest request, StreamObserver<SetReplicasResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    driver.scheduling().setReplicas(request.getReplicas());
                    return SetReplicasResponse.getDefaultInstance();
                });
    }

    @Override
    public void listSchedulers(
            ListSchedulersRequest request, StreamObserver<ListSchedulersResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    return driver.scheduling().schedulers();
                });
    }

    @Override
    public void setSchedulerPaused(
            SetSchedulerPausedRequest request,
            StreamObserver<SetSchedulerPausedResponse> observer) {
        submitWrite(
                request,
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    driver.scheduling().setPaused(request.getName(), request.getPaused());
                    return SetSchedulerPausedResponse.getDefaultInstance();
                });
    }

    @Override
    public void listStores(ListStoresRequest request, StreamObserver<ListStoresResponse> observer) {
        respond(
                observer,
                driver -> {
                    driver.requireCluster(request.getClusterId());
                    List<StoreStatus> stores =
                            driver.stores(request.getStartStoreId(), MAX_PAGE_STORES + 1);
                    List<StoreStatus> page = firstPage(stores, MAX_PAGE_STORES);
                    return ListStoresResponse.newBuilder()
                            .setClusterId(driver.clusterId())
                            .addAllStores(page)
                            .setNextStoreId(
                                    page.size() < stores.size()
                                            ? stores.get(page.size()).getStore().getId()
                                            : 0)
                            .build();
                });
    }

    private static GetTsoResponse allocate(PlacementDriver driver, String user, int count) {
        if (count < 0) { // a uint32 above Integer.MAX_VALUE
            throw new IllegalArgumentException(
                    "count is %s; it must be between 1 and 262144"
                            .formatted(Integer.toUnsignedString(count)));
        }
        return GetTsoResponse.newBuilder()
                .setFirst(driver.allocateTimestamps(user, count))
                .setCount(count)
                .setGeneration(driver.generation())
                .setClusterId(driver.clusterId())
                .build();
    }

    /**
     * Validates a key or range bound. An empty value is valid and means the lowest key or no upper
     * bound.
     */
    private static Bytes bound(String field, ByteString key) {
        if (key.size() > SizeLimits.MAX_BOUND_BYTES) {
            throw new IllegalArgumentException(
                    "%s is %d bytes; the maximum is %d"
                            .formatted(field, key.size(), SizeLimits.MAX_BOUND_BYTES));
        }
        return Bytes.wrap(key.toByteArray());
    }

    /** Returns the items that fit into one response. The first item always fits. */
    private static <T extends MessageLite> List<T> firstPage(List<T> items, int maxItems) {
        int count = 0;
        long bytes = 0;
        for (T item : items) {
            bytes += item.getSerializedSize();
            if (count == maxItems || (count > 0 && bytes > MAX_PAGE_BYTES)) {
                break;
            }
            count++;
        }
        return items.subList(0, count);
    }

    /** Runs {@code work} on the write thread of the confirmed leader. */
    private <T> void submitWrite(
            MessageLite request, StreamObserver<T> observer, Function<PlacementDriver, T> work) {
        submitWrite(request, observer, unused -> {}, work);
    }

    private <T> void submitWrite(
            MessageLite request,
            StreamObserver<T> observer,
            Consumer<PlacementDriver> beforeQueueing,
            Function<PlacementDriver, T> work) {
        int bytes = request.getSerializedSize();
        if (bytes > MAX_WRITE_BYTES) {
            observer.onError(
                    Status.INVALID_ARGUMENT
                            .withDescription(
                                    "request is %d bytes; the maximum is %d"
                                            .formatted(bytes, MAX_WRITE_BYTES))
                            .asRuntimeException());
            return;
        }
        if (!queueBytes.tryAcquire(bytes)) {
            observer.onError(
                    Status.RESOURCE_EXHAUSTED
                            .withDescription("the metadata write queue is full; retry later")
                            .asRuntimeException());
            return;
        }
        ServerCallStreamObserver<T> call = cancellable(observer);
        node.confirmLeadership()
                .thenAccept(driver -> {
                    beforeQueueing.accept(driver);
                    writes.add(() -> {
                        queueBytes.release(bytes);
                        if (!call.isCancelled()) {
                            complete(observer, () -> work.apply(driver));
                        }
                    });
                })
                .exceptionally(failure -> {
                    queueBytes.release(bytes);
                    observer.onError(PdStatusMapper.of(failure));
                    return null;
                });
    }

    /** Runs {@code work}, which must not block, on the confirmed leader. */
    private <T> void respond(StreamObserver<T> observer, Function<PlacementDriver, T> work) {
        respond(node, observer, work);
    }

    static <T> void respond(
            PdNode node, StreamObserver<T> observer, Function<PlacementDriver, T> work) {
        ServerCallStreamObserver<T> call = cancellable(observer);
        node.confirmLeadership()
                .whenComplete((driver, failure) -> {
                    if (failure != null) {
                        call.onError(PdStatusMapper.of(failure));
                    } else {
                        complete(call, () -> work.apply(driver));
                    }
                });
    }

    /** Sets a cancel handler. Without one, responding to a cancelled call throws. */
    static <T> ServerCallStreamObserver<T> cancellable(StreamObserver<T> observer) {
        ServerCallStreamObserver<T> call = (ServerCallStreamObserver<T>) observer;
        call.setOnCancelHandler(() -> {});
        return call;
    }

    static <T> void complete(StreamObserver<T> observer, Supplier<T> work) {
        T response;
        try {
            response = work.get();
        } catch (RuntimeException e) {
            observer.onError(PdStatusMapper.of(e));
            return;
        }
        observer.onNext(response);
        observer.onCompleted();
    }
}
