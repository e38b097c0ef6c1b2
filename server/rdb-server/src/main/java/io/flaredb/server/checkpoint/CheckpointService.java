package io.flaredb.server.checkpoint;

import io.flaredb.net.connect.PdGeneration;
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
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.placement.GrpcPdClient;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements the StoreCheckpoint service of recoverypb.proto. Thread-safe. */
public final class CheckpointService extends StoreCheckpointGrpc.StoreCheckpointImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(CheckpointService.class);
    private static final int MAX_CALLS_IN_FLIGHT = 8;

    private final Semaphore calls = new Semaphore(MAX_CALLS_IN_FLIGHT);
    private final TaskScheduler scheduler;
    private final CheckpointFile checkpoints;
    private final PolicyFile policy;
    private final GrpcPdClient pd;
    private final PdOutageDetector outages;
    private final LongSupplier clusterId;
    private final Supplier<RegisterStoreRequest> registration;
    private final Supplier<List<Region>> regions;
    private final TimeSource clock;

    /**
     * Creates the service.
     *
     * @param clusterId returns the store's cluster, or 0. It must not block
     * @param registration returns the request with which this process registers. It must not block
     * @param regions returns the stored descriptors of the store's replicas
     */
    public CheckpointService(
            TaskScheduler scheduler,
            CheckpointFile checkpoints,
            PolicyFile policy,
            GrpcPdClient pd,
            LongSupplier clusterId,
            Supplier<RegisterStoreRequest> registration,
            Supplier<List<Region>> regions,
            TimeSource clock) {
        this.checkpoints = checkpoints;
        this.policy = policy;
        this.pd = pd;
        this.outages = new PdOutageDetector(pd, clock);
        this.clusterId = clusterId;
        this.registration = registration;
        this.regions = regions;
        this.clock = clock;
        this.scheduler = scheduler;
    }

    @Override
    public void getGeneration(
            GetGenerationRequest request, StreamObserver<GetGenerationResponse> out) {
        out.onNext(
                GetGenerationResponse.newBuilder()
                        .setClusterId(clusterId.getAsLong())
                        .setGeneration(checkpoints.latest().getGeneration())
                        .setStore(storeOf(registration.get()))
                        .build());
        out.onCompleted();
    }

    @Override
    public void getStoreReport(GetStoreReportRequest request, StreamObserver<StoreReport> out) {
        respondInBackground(out, this::report);
    }

    private StoreReport report(BooleanSupplier isCancelled) {
        RegisterStoreRequest self = requireNoPd(isCancelled);
        return StoreReport.newBuilder()
                .setClusterId(self.getClusterId())
                .setStore(storeOf(self))
                .setCheckpoint(checkpoints.latest())
                .setPolicy(policy.newest())
                .addAllRegions(regions.get())
                .setClockMs(clock.currentTimeMillis())
                .setLogPosition(self.getLogPosition())
                .setAllowDataLoss(self.getAllowDataLoss())
                .build();
    }

    private static Store.Builder storeOf(RegisterStoreRequest self) {
        return Store.newBuilder().setId(self.getStoreId()).setAddress(self.getAddress());
    }

    @Override
    public void fencePd(FencePdRequest request, StreamObserver<FencePdResponse> out) {
        respondInBackground(out, isCancelled -> fence(request, isCancelled));
    }

    private FencePdResponse fence(FencePdRequest request, BooleanSupplier isCancelled) {
        long generation = request.getCheckpoint().getGeneration();
        if (generation < 1 || generation > PdGeneration.MAX) {
            throw failure(
                    Status.INVALID_ARGUMENT,
                    "generation is %s; it must be between 1 and %d"
                            .formatted(Long.toUnsignedString(generation), PdGeneration.MAX));
        }
        RegisterStoreRequest self = requireNoPd(isCancelled);
        if (request.getClusterId() != self.getClusterId()
                || request.getStoreId() != self.getStoreId()) {
            throw failure(
                    Status.FAILED_PRECONDITION,
                    "the request is for another store; this is store %s of cluster %s"
                            .formatted(
                                    Long.toUnsignedString(self.getStoreId()),
                                    Long.toUnsignedString(self.getClusterId())));
        }
        boolean accepted =
                request.getDryRun()
                        ? checkpoints.acceptsGeneration(generation)
                        : checkpoints.startGeneration(request.getCheckpoint());
        if (!accepted) {
            throw failure(
                    Status.FAILED_PRECONDITION,
                    "the store is stopping, or another recovery has started generation "
                            + generation);
        }
        if (!request.getDryRun()) {
            pd.requireGeneration(self.getClusterId(), generation);
            LOG.warn(
                    "the placement driver is being rebuilt as generation {}; earlier generations are fenced",
                    generation);
        }
        return FencePdResponse.newBuilder().setRegistration(self).build();
    }

    /**
     * Protects a working placement driver from a mistaken or forged request. Returns the store's
     * registration.
     */
    private RegisterStoreRequest requireNoPd(BooleanSupplier isCancelled) {
        RegisterStoreRequest self = registration.get();
        if (self.getStoreId() == 0) {
            throw failure(Status.NOT_FOUND, "the store has not joined a cluster");
        }
        if (outages.confirmOutage(self.getClusterId(), isCancelled)) {
            return registration.get(); // The log position may have advanced during the wait.
        }
        throw failure(
                Status.FAILED_PRECONDITION,
                "store %s can reach a PD leader"
                        .formatted(Long.toUnsignedString(self.getStoreId())));
    }

    private <T> void respondInBackground(StreamObserver<T> out, Function<BooleanSupplier, T> work) {
        if (!calls.tryAcquire()) {
            out.onError(
                    failure(Status.RESOURCE_EXHAUSTED, "too many recovery requests are in flight"));
            return;
        }
        // Without a cancel handler, responding to a cancelled call throws.
        ServerCallStreamObserver<T> call = (ServerCallStreamObserver<T>) out;
        call.setOnCancelHandler(() -> {});
        scheduler
                .virtualThreads("store-report")
                .execute(() -> {
                    try {
                        out.onNext(work.apply(call::isCancelled));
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
