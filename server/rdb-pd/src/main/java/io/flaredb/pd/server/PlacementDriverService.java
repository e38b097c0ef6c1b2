package io.flaredb.pd.server;

import static io.flaredb.pd.server.PdServiceBuilder.checkingCluster;
import static io.flaredb.pd.server.PdServiceBuilder.complete;
import static io.flaredb.pd.server.PdServiceBuilder.reject;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getAdvanceTsoMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getAllocatePeerIdMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getAllocateSplitMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getBootstrapMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getDecommissionStoreMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetActivityMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetClusterInfoMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetConfigMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetRegionMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetStoreMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getGetTsoMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getListEventsMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getListSchedulersMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getListStoresMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getRecordBackupMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getRecoverRegionsMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getRegionHeartbeatMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getRegisterStoreMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getRemoveStoreMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getScanRegionsMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getSetRegionSettingMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getSetReplicasMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getSetSchedulerPausedMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getStoreHeartbeatMethod;
import static io.flaredb.proto.pd.PlacementDriverGrpc.getStreamTsoMethod;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServiceBuilder.CallLimit;
import io.flaredb.proto.pd.AllocatePeerIdRequest;
import io.flaredb.proto.pd.AllocatePeerIdResponse;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.DecommissionStoreResponse;
import io.flaredb.proto.pd.GetActivityResponse;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.GetRegionResponse;
import io.flaredb.proto.pd.GetStoreResponse;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.ListEventsResponse;
import io.flaredb.proto.pd.ListStoresRequest;
import io.flaredb.proto.pd.ListStoresResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionHeartbeatBatch;
import io.flaredb.proto.pd.RegionHeartbeatBatchResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.RemoveStoreResponse;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.pd.ScanRegionsResponse;
import io.flaredb.proto.pd.SetRegionSettingResponse;
import io.flaredb.proto.pd.SetReplicasResponse;
import io.flaredb.proto.pd.SetSchedulerPausedResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Implements the gRPC service of pdpb.proto: validates requests, calls the {@link PlacementDriver},
 * and maps its errors.
 *
 * <p>Every request except GetClusterInfo waits for a confirmation of the leadership. Otherwise a
 * deposed leader could return stale results, or reject a store that registered with its successor.
 */
final class PlacementDriverService implements BindableService {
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

    /**
     * A recovery has its own thread, because heartbeats must not wait while it queries the stores.
     */
    private final CallLimit recoveries =
            new CallLimit(
                    Thread.ofVirtual().name("recover-regions").factory(),
                    new Semaphore(MAX_RECOVERY_CALLS),
                    "too many recoveries are in progress");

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
    public ServerServiceDefinition bindService() {
        var service = new PdServiceBuilder(node, PlacementDriverGrpc.getServiceDescriptor());
        membership.bindTo(service);
        service.local(getGetClusterInfoMethod(), request -> node.info());
        service.async(
                getGetTsoMethod(), (request, call) -> service.onLeader(call, allocator(request)));
        service.stream(getStreamTsoMethod(), this::streamTso);
        service.blockingOnLeader(
                getRecoverRegionsMethod(),
                recoveries,
                (driver, call) -> driver.recovery().recover(call.request()));

        service.view(getGetRegionMethod(), PlacementDriverService::getRegion);
        service.view(getScanRegionsMethod(), PlacementDriverService::scanRegions);
        service.read(getListStoresMethod(), PlacementDriverService::listStores);
        service.read(
                getGetStoreMethod(),
                (driver, request) ->
                        GetStoreResponse.newBuilder()
                                .setStore(driver.registry().store(request.getStoreId()))
                                .build());
        service.view(
                getGetActivityMethod(),
                (view, request) ->
                        GetActivityResponse.newBuilder()
                                .addAllSamples(view.activity(request.getAfterMs()))
                                .build());
        service.read(
                getListEventsMethod(),
                (driver, request) ->
                        ListEventsResponse.newBuilder()
                                .addAllEvents(driver.events().list())
                                .build());
        service.view(getGetConfigMethod(), (view, request) -> view.config());
        service.read(
                getListSchedulersMethod(), (driver, request) -> driver.scheduling().schedulers());

        // These handlers check the cluster IDs themselves.
        write(service, getRegisterStoreMethod(), PlacementDriverService::registerStore);
        write(
                service,
                getBootstrapMethod(),
                (driver, request) -> driver.registry().bootstrap(request));
        write(
                service,
                getAllocateSplitMethod(),
                (driver, request) -> driver.splits().allocate(request));
        write(
                service,
                getAdvanceTsoMethod(),
                (driver, request) -> driver.timestamps().advance(request));
        write(
                service,
                getRecordBackupMethod(),
                (driver, request) -> driver.recordBackup(request.getClusterId()));
        write(service, getRegionHeartbeatMethod(), PlacementDriverService::regionHeartbeats);
        write(service, getAllocatePeerIdMethod(), PlacementDriverService::allocatePeerId);
        service.async(getStoreHeartbeatMethod(), this::storeHeartbeat);

        command(
                service,
                getSetRegionSettingMethod(),
                SetRegionSettingResponse.getDefaultInstance(),
                (driver, request) -> driver.splits().set(request));
        command(
                service,
                getRemoveStoreMethod(),
                RemoveStoreResponse.getDefaultInstance(),
                (driver, request) -> driver.registry().remove(request.getStoreId()));
        command(
                service,
                getDecommissionStoreMethod(),
                DecommissionStoreResponse.getDefaultInstance(),
                PlacementDriverService::decommission);
        command(
                service,
                getSetReplicasMethod(),
                SetReplicasResponse.getDefaultInstance(),
                (driver, request) -> driver.scheduling().setReplicas(request.getReplicas()));
        command(
                service,
                getSetSchedulerPausedMethod(),
                SetSchedulerPausedResponse.getDefaultInstance(),
                (driver, request) ->
                        driver.scheduling().setPaused(request.getName(), request.getPaused()));
        return service.build();
    }

    private Function<PlacementDriver, GetTsoResponse> allocator(GetTsoRequest request) {
        String user = CallerIdentity.current().userName();
        long startNanos = tsoMetrics.startNanos();
        return driver -> tsoMetrics.record(startNanos, allocate(driver, user, request.getCount()));
    }

    private StreamObserver<GetTsoRequest> streamTso(StreamObserver<GetTsoResponse> responses) {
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

    private static RegisterStoreResponse registerStore(
            PlacementDriver driver, RegisterStoreRequest request) {
        if (request.getAddress().isEmpty()) {
            throw new IllegalArgumentException(
                    "address is empty; a store must register its host:port");
        }
        return driver.registry().register(request);
    }

    private static AllocatePeerIdResponse allocatePeerId(
            PlacementDriver driver, AllocatePeerIdRequest request) {
        driver.requireCluster(request.getClusterId());
        return AllocatePeerIdResponse.newBuilder().setPeerId(driver.allocatePeerId()).build();
    }

    private void storeHeartbeat(
            StoreHeartbeatRequest request, ServerCallStreamObserver<StoreHeartbeatResponse> call) {
        submitWrite(
                request,
                call,
                // Not queued, so a stalled disk does not make stores appear down.
                driver -> driver.storeHeartbeats().markStoreUp(request),
                driver ->
                        driver.storeHeartbeats().process(request).toBuilder()
                                .setCheckpoint(driver.checkpoint())
                                .build());
    }

    private static RegionHeartbeatBatchResponse regionHeartbeats(
            PlacementDriver driver, RegionHeartbeatBatch request) {
        return RegionHeartbeatBatchResponse.newBuilder()
                .addAllResponses(driver.regionHeartbeats().processAll(request.getHeartbeatsList()))
                .build();
    }

    private static GetRegionResponse getRegion(TopologyView view, GetRegionRequest request) {
        var response = GetRegionResponse.newBuilder().setClusterId(view.clusterId());
        view.route(bound("key", request.getKey())).ifPresent(response::setRoute);
        return response.build();
    }

    private static ScanRegionsResponse scanRegions(TopologyView view, ScanRegionsRequest request) {
        Bytes start = bound("start_key", request.getStartKey());
        Bytes end = bound("end_key", request.getEndKey());
        KeyRange range = new KeyRange(start, end);
        List<RegionRoute> routes =
                request.getListing()
                        ? view.listing(range, request.getStartRegionId(), request.getLimit())
                        : view.routes(range, request.getLimit());
        List<RegionRoute> page = firstPage(routes, request.getLimit());
        boolean endsAtLimit =
                page.size() == request.getLimit()
                        && !page.getLast().getRegion().getEndKey().isEmpty();
        return ScanRegionsResponse.newBuilder()
                .setClusterId(view.clusterId())
                .addAllRoutes(page)
                .setMore(page.size() < routes.size() || endsAtLimit)
                .build();
    }

    private static ListStoresResponse listStores(
            PlacementDriver driver, ListStoresRequest request) {
        List<StoreStatus> stores =
                driver.registry().stores(request.getStartStoreId(), MAX_PAGE_STORES + 1);
        List<StoreStatus> page = firstPage(stores, MAX_PAGE_STORES);
        long nextId = page.size() < stores.size() ? stores.get(page.size()).getStore().getId() : 0;
        return ListStoresResponse.newBuilder()
                .setClusterId(driver.clusterId())
                .addAllStores(page)
                .setNextStoreId(nextId)
                .build();
    }

    private static void decommission(PlacementDriver driver, DecommissionStoreRequest request) {
        if (request.getCancel()) {
            driver.scheduling().cancelDecommission(request.getStoreId());
        } else {
            driver.scheduling().decommission(request.getStoreId());
        }
    }

    private static GetTsoResponse allocate(PlacementDriver driver, String user, int count) {
        if (count < 0) { // a uint32 above Integer.MAX_VALUE
            throw new IllegalArgumentException(
                    "count is %s; it must be between 1 and 262144"
                            .formatted(Integer.toUnsignedString(count)));
        }
        return GetTsoResponse.newBuilder()
                .setFirst(driver.timestamps().allocate(user, count))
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

    /** Binds a write that checks the request's cluster ID, and whose response is empty. */
    private <Q extends Message, R> void command(
            PdServiceBuilder service,
            MethodDescriptor<Q, R> method,
            R empty,
            BiConsumer<PlacementDriver, Q> work) {
        write(
                service,
                method,
                checkingCluster(
                        method,
                        (driver, request) -> {
                            work.accept(driver, request);
                            return empty;
                        }));
    }

    /** Binds a handler that runs on the write thread of the confirmed leader. */
    private <Q extends Message, R> void write(
            PdServiceBuilder service,
            MethodDescriptor<Q, R> method,
            BiFunction<PlacementDriver, Q, R> work) {
        service.async(
                method,
                (request, call) ->
                        submitWrite(
                                request,
                                call,
                                driver -> {},
                                driver -> work.apply(driver, request)));
    }

    private <T> void submitWrite(
            MessageLite request,
            ServerCallStreamObserver<T> call,
            Consumer<PlacementDriver> beforeQueueing,
            Function<PlacementDriver, T> work) {
        int bytes = request.getSerializedSize();
        if (bytes > MAX_WRITE_BYTES) {
            reject(
                    call,
                    Status.INVALID_ARGUMENT,
                    "request is %d bytes; the maximum is %d".formatted(bytes, MAX_WRITE_BYTES));
            return;
        }
        if (!queueBytes.tryAcquire(bytes)) {
            reject(
                    call,
                    Status.RESOURCE_EXHAUSTED,
                    "the metadata write queue is full; retry later");
            return;
        }
        node.confirmLeadership()
                .thenAccept(driver -> {
                    beforeQueueing.accept(driver);
                    writes.add(() -> {
                        queueBytes.release(bytes);
                        if (!call.isCancelled()) {
                            complete(call, () -> work.apply(driver));
                        }
                    });
                })
                .exceptionally(failure -> {
                    queueBytes.release(bytes);
                    call.onError(PdStatusMapper.of(failure));
                    return null;
                });
    }
}
