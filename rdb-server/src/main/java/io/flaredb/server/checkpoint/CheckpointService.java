package io.flaredb.server.checkpoint;

import io.flaredb.proto.connect.PdGeneration;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.recovery.FencePdRequest;
import io.flaredb.proto.recovery.FencePdResponse;
import io.flaredb.proto.recovery.GetGenerationRequest;
import io.flaredb.proto.recovery.GetGenerationResponse;
import io.flaredb.proto.recovery.GetStoreReportRequest;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.proto.recovery.StoreReport;
import io.flaredb.rpc.TimeSource;
import io.flaredb.server.placement.GrpcPdClient;
import io.flaredb.server.placement.PdException;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements the StoreCheckpoint service of recoverypb.proto. Thread-safe. */
public final class CheckpointService extends StoreCheckpointGrpc.StoreCheckpointImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(CheckpointService.class);
    private static final int MAX_CALLS_IN_FLIGHT = 8;

    private final Semaphore calls = new Semaphore(MAX_CALLS_IN_FLIGHT);
    private final CheckpointFile checkpoints;
    private final GrpcPdClient pd;
    private final LongSupplier clusterId;
    private final Supplier<RegisterStoreRequest> registration;
    private final Supplier<List<Region>> regions;
    private final TimeSource clock;

    /**
     * Creates the service.
     *
     * @param clusterId returns the store's cluster, or 0. It must not block
     * @param registration returns the request with which this process registers
     * @param regions returns the stored descriptors of the store's replicas
     */
    public CheckpointService(
            CheckpointFile checkpoints,
            GrpcPdClient pd,
            LongSupplier clusterId,
            Supplier<RegisterStoreRequest> registration,
            Supplier<List<Region>> regions,
            TimeSource clock) {
        this.checkpoints = checkpoints;
        this.pd = pd;
        this.clusterId = clusterId;
        this.registration = registration;
        this.regions = regions;
        this.clock = clock;
    }

    @Override
    public void getGeneration(
            GetGenerationRequest request, StreamObserver<GetGenerationResponse> out) {
        out.onNext(
                GetGenerationResponse.newBuilder()
                        .setClusterId(clusterId.getAsLong())
                        .setGeneration(checkpoints.latest().getGeneration())
                        .build());
        out.onCompleted();
    }

    @Override
    public void getStoreReport(GetStoreReportRequest request, StreamObserver<StoreReport> out) {
        respondInBackground(out, this::report);
    }

    private StoreReport report() {
        RegisterStoreRequest self = requireNoPd();
        return StoreReport.newBuilder()
                .setClusterId(self.getClusterId())
                .setStore(Store.newBuilder().setId(self.getStoreId()).setAddress(self.getAddress()))
                .setCheckpoint(checkpoints.latest())
                .addAllRegions(regions.get())
                .setClockMs(clock.currentTimeMillis())
                .build();
    }

    @Override
    public void fencePd(FencePdRequest request, StreamObserver<FencePdResponse> out) {
        respondInBackground(out, () -> fence(request));
    }

    private FencePdResponse fence(FencePdRequest request) {
        long generation = request.getCheckpoint().getGeneration();
        if (generation < 1 || generation > PdGeneration.MAX) {
            throw failure(
                    Status.INVALID_ARGUMENT,
                    "generation is %s; it must be between 1 and %d"
                            .formatted(Long.toUnsignedString(generation), PdGeneration.MAX));
        }
        RegisterStoreRequest self = requireNoPd();
        if (request.getClusterId() != self.getClusterId()
                || request.getStoreId() != self.getStoreId()) {
            throw failure(
                    Status.FAILED_PRECONDITION,
                    "the request is for another store; this is store %s of cluster %s"
                            .formatted(
                                    Long.toUnsignedString(self.getStoreId()),
                                    Long.toUnsignedString(self.getClusterId())));
        }
        if (!checkpoints.startGeneration(request.getCheckpoint())) {
            throw failure(
                    Status.FAILED_PRECONDITION,
                    "the store is stopping, or another recovery has started generation "
                            + generation);
        }
        pd.requireGeneration(self.getClusterId(), generation);
        LOG.warn(
                "the placement driver is being rebuilt as generation {}; earlier generations are fenced",
                generation);
        return FencePdResponse.newBuilder().setRegistration(self).build();
    }

    /**
     * Protects a working placement driver from a mistaken or forged request. Returns the store's
     * registration.
     */
    private RegisterStoreRequest requireNoPd() {
        RegisterStoreRequest self = registration.get();
        if (self.getStoreId() == 0) {
            throw failure(Status.NOT_FOUND, "the store has not joined a cluster");
        }
        try {
            var _ = pd.stores(self.getClusterId());
        } catch (PdException e) {
            return self;
        }
        throw failure(
                Status.FAILED_PRECONDITION,
                "store %s can reach a PD leader"
                        .formatted(Long.toUnsignedString(self.getStoreId())));
    }

    private <T> void respondInBackground(StreamObserver<T> out, Supplier<T> work) {
        if (!calls.tryAcquire()) {
            out.onError(
                    failure(Status.RESOURCE_EXHAUSTED, "too many recovery requests are in flight"));
            return;
        }
        // Without a cancel handler, responding to a cancelled call throws.
        ((ServerCallStreamObserver<T>) out).setOnCancelHandler(() -> {});
        Thread.ofVirtual()
                .name("store-report")
                .start(() -> {
                    try {
                        out.onNext(work.get());
                        out.onCompleted();
                    } catch (StatusRuntimeException e) {
                        out.onError(e);
                    } catch (RuntimeException e) {
                        out.onError(failure(Status.UNAVAILABLE, String.valueOf(e.getMessage())));
                    } finally {
                        calls.release();
                    }
                });
    }

    private static StatusRuntimeException failure(Status status, String description) {
        return status.withDescription(description).asRuntimeException();
    }
}
