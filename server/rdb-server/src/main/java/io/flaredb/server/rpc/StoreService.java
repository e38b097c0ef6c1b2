package io.flaredb.server.rpc;

import io.flaredb.proto.region.CompactRequest;
import io.flaredb.proto.region.CompactResponse;
import io.flaredb.proto.region.FlareStoreGrpc.FlareStoreImplBase;
import io.flaredb.proto.region.GetLostStoresRequest;
import io.flaredb.proto.region.GetLostStoresResponse;
import io.flaredb.proto.region.GetReplicaStatesRequest;
import io.flaredb.proto.region.GetReplicaStatesResponse;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.compaction.StoreCompactor;
import io.flaredb.server.recovery.BanDetector;
import io.flaredb.server.recovery.RegionRecoverer;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.storage.meta.StoreIdentity;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.Semaphore;

/** Serves the store administration RPCs of {@code regionpb.proto}. Never blocks. Thread-safe. */
public final class StoreService extends FlareStoreImplBase {
    /** The number of calls that may wait for a compaction. */
    private static final int MAX_CALLS = 64;

    /** The number of calls that may read the state of all replicas at the same time. */
    private static final int MAX_REPORTS = 8;

    private final TaskScheduler scheduler;
    private final StoreIdentity self;
    private final StoreCompactor compactor;
    private final RegionRecoverer recoverer;
    private final BanDetector banDetector;
    private final Semaphore reports = new Semaphore(MAX_REPORTS);
    private final Semaphore calls = new Semaphore(MAX_CALLS);

    public StoreService(
            TaskScheduler scheduler,
            StoreIdentity self,
            StoreCompactor compactor,
            RegionRecoverer recoverer,
            BanDetector banDetector) {
        this.recoverer = recoverer;
        this.banDetector = banDetector;
        this.self = self;
        this.scheduler = scheduler;
        this.compactor = compactor;
    }

    @Override
    public void compact(CompactRequest request, StreamObserver<CompactResponse> out) {
        if (!checkTarget(request.getClusterId(), request.getStoreId(), out)) {
            return;
        }
        if (!calls.tryAcquire()) {
            GrpcStatuses.reject(
                    out,
                    Status.RESOURCE_EXHAUSTED,
                    MAX_CALLS + " calls are already waiting for a compaction; retry later");
            return;
        }
        ignoreCancellation(out);
        compactor
                .compact()
                .whenComplete((result, failure) -> {
                    calls.release();
                    if (failure != null) {
                        out.onError(
                                GrpcStatuses.of(RequestFailure.of(failure)).asRuntimeException());
                        return;
                    }
                    out.onNext(
                            CompactResponse.newBuilder()
                                    .setBytesBefore(result.bytesBefore())
                                    .setBytesAfter(result.bytesAfter())
                                    .build());
                    out.onCompleted();
                });
    }

    @Override
    public void getReplicaStates(
            GetReplicaStatesRequest request, StreamObserver<GetReplicaStatesResponse> out) {
        if (!checkTarget(request.getClusterId(), request.getStoreId(), out)) {
            return;
        }
        if (!reports.tryAcquire()) {
            GrpcStatuses.reject(
                    out,
                    Status.RESOURCE_EXHAUSTED,
                    MAX_REPORTS + " calls are already reading the replicas; retry later");
            return;
        }
        ignoreCancellation(out);
        scheduler
                .virtualThreads("replica-states")
                .execute(() -> {
                    try {
                        out.onNext(
                                GetReplicaStatesResponse.newBuilder()
                                        .addAllReplicas(recoverer.replicaStates())
                                        .build());
                        out.onCompleted();
                    } catch (RuntimeException e) {
                        GrpcStatuses.reject(
                                out,
                                Status.FAILED_PRECONDITION,
                                "cannot read the replicas: " + e.getMessage());
                    } finally {
                        reports.release();
                    }
                });
    }

    @Override
    public void getLostStores(
            GetLostStoresRequest request, StreamObserver<GetLostStoresResponse> out) {
        if (!checkTarget(request.getClusterId(), request.getStoreId(), out)) {
            return;
        }
        out.onNext(
                GetLostStoresResponse.newBuilder()
                        .addAllStoreIds(banDetector.lostStores())
                        .build());
        out.onCompleted();
    }

    /** Rejects a call that is meant for another store, and then returns false. */
    private boolean checkTarget(long clusterId, long storeId, StreamObserver<?> out) {
        if (clusterId != self.clusterId() || storeId != self.storeId()) {
            GrpcStatuses.reject(
                    out,
                    Status.FAILED_PRECONDITION,
                    "the request is for store %s of cluster %s, but this is store %s of cluster %s"
                            .formatted(
                                    Long.toUnsignedString(storeId),
                                    Long.toUnsignedString(clusterId),
                                    Long.toUnsignedString(self.storeId()),
                                    Long.toUnsignedString(self.clusterId())));
            return false;
        }
        return true;
    }

    private static void ignoreCancellation(StreamObserver<?> out) {
        if (out instanceof ServerCallStreamObserver<?> call) {
            call.setOnCancelHandler(() -> {}); // otherwise responding to a cancelled call throws
        }
    }
}
