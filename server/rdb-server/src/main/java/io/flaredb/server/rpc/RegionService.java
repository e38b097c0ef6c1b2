package io.flaredb.server.rpc;

import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.AddPeerResponse;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.CheckWritableResponse;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.CreateReplicaRequest;
import io.flaredb.proto.region.CreateReplicaResponse;
import io.flaredb.proto.region.DestroyReplicaRequest;
import io.flaredb.proto.region.DestroyReplicaResponse;
import io.flaredb.proto.region.FlareRegionGrpc.FlareRegionImplBase;
import io.flaredb.proto.region.FlushReplicaRequest;
import io.flaredb.proto.region.FlushReplicaResponse;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.GetMembershipRequest;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.MergeRegionResponse;
import io.flaredb.proto.region.ReleaseMergeSourceRequest;
import io.flaredb.proto.region.ReleaseMergeSourceResponse;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.RemovePeerResponse;
import io.flaredb.proto.region.SplitRegionRequest;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import io.flaredb.proto.region.TransferLeaderResponse;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.apply.ConsistencyCheckException;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.change.MembershipVerifier;
import io.flaredb.server.change.RangeChangeCoordinator;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.extension.ExtensionWarnings;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Serves the region administration RPCs of {@code regionpb.proto}. Thread-safe. */
public final class RegionService extends FlareRegionImplBase {
    /** How long a call without a deadline waits for a checksum. */
    private static final long DEFAULT_CHECK_TIMEOUT_MINUTES = 10;

    private static final int MAX_REQUEST_BYTES = 64 * 1024;
    private static final int MAX_CALLS = 1_024;
    private static final long CANCEL_POLL_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Semaphore calls = new Semaphore(MAX_CALLS);
    private final MembershipVerifier verifier;
    private final RegionRouter router;
    private final ConfChangeCoordinator confChanges;
    private final RangeChangeCoordinator rangeChanges;
    private final ExtensionWarnings warnings;
    private final ControlLoop loop;
    private final AccessControl access;

    public RegionService(
            ControlLoop loop,
            RegionRouter router,
            ConfChangeCoordinator confChanges,
            MembershipVerifier verifier,
            RangeChangeCoordinator rangeChanges,
            StorageEngine engine,
            AccessControl access) {
        this.access = access;
        this.warnings = new ExtensionWarnings(engine);
        this.rangeChanges = rangeChanges;
        this.verifier = verifier;
        this.router = router;
        this.loop = loop;
        this.confChanges = confChanges;
    }

    @Override
    public void transferLeader(
            TransferLeaderRequest request, StreamObserver<TransferLeaderResponse> out) {
        run(
                request,
                request.getContext().getClusterId(),
                out,
                error -> TransferLeaderResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer region = router.leader(request.getContext());
                    return Futures.thenReturn(
                            confChanges.transferLeader(region, request.getStoreId()),
                            TransferLeaderResponse.getDefaultInstance());
                });
    }

    @Override
    public void addPeer(AddPeerRequest request, StreamObserver<AddPeerResponse> out) {
        run(
                request,
                request.getContext().getClusterId(),
                out,
                error -> AddPeerResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer region = router.leader(request.getContext());
                    return confChanges
                            .addPeer(region, request.getStoreId())
                            .thenApply(
                                    after -> AddPeerResponse.newBuilder().setRegion(after).build());
                });
    }

    @Override
    public void removePeer(RemovePeerRequest request, StreamObserver<RemovePeerResponse> out) {
        run(
                request,
                request.getContext().getClusterId(),
                out,
                error -> RemovePeerResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer region = router.leader(request.getContext());
                    return confChanges
                            .removePeer(region, request.getStoreId(), request.getForce())
                            .thenApply(after ->
                                    RemovePeerResponse.newBuilder().setRegion(after).build());
                });
    }

    @Override
    public void splitRegion(SplitRegionRequest request, StreamObserver<SplitRegionResponse> out) {
        run(
                request,
                request.getContext().getClusterId(),
                out,
                error -> SplitRegionResponse.newBuilder().setRegionError(error).build(),
                () ->
                        rangeChanges.split(
                                router.leader(request.getContext()),
                                Bytes.wrap(request.getKey().toByteArray()),
                                request.getAutoMerge()));
    }

    @Override
    public void mergeRegion(MergeRegionRequest request, StreamObserver<MergeRegionResponse> out) {
        run(
                request,
                request.getContext().getClusterId(),
                out,
                error -> MergeRegionResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer target = router.leader(request.getContext());
                    return rangeChanges
                            .merge(target, request.getSourceRegionId())
                            .thenApply(merged ->
                                    MergeRegionResponse.newBuilder().setRegion(merged).build());
                });
    }

    @Override
    public void flushReplica(
            FlushReplicaRequest request, StreamObserver<FlushReplicaResponse> out) {
        run(
                request,
                request.getClusterId(),
                out,
                null,
                () ->
                        rangeChanges
                                .flushReplica(
                                        new RegionId(request.getRegionId()),
                                        request.getPeer(),
                                        request.getIndex())
                                .thenApply(_ -> FlushReplicaResponse.getDefaultInstance()));
    }

    @Override
    public void releaseMergeSource(
            ReleaseMergeSourceRequest request, StreamObserver<ReleaseMergeSourceResponse> out) {
        var attempt =
                new MergeSource(
                        new RegionId(request.getRegionId()),
                        request.getEpoch().getVersion(),
                        request.getEpoch().getConfVersion());
        var response = ReleaseMergeSourceResponse.newBuilder();
        run(
                request,
                request.getClusterId(),
                out,
                null,
                () ->
                        rangeChanges
                                .releaseSource(attempt)
                                .thenApply(released -> response.setReleased(released).build()));
    }

    @Override
    public void computeHash(ComputeHashRequest request, StreamObserver<ComputeHashResponse> out) {
        runBlocking(
                request,
                request.getContext().getClusterId(),
                out,
                error -> ComputeHashResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer region = router.leader(request.getContext());
                    long checkId = loop.scheduler().random().nextLong();
                    proposeCheck(region, checkId);
                    return ComputeHashResponse.newBuilder()
                            .setCheckId(checkId)
                            .setRegion(region.descriptor())
                            .build();
                });
    }

    @Override
    public void checkWritable(
            CheckWritableRequest request, StreamObserver<CheckWritableResponse> out) {
        BoundaryMask mask = access.privilegesOrNone(CallerIdentity.current()).boundaryMask();
        runBlocking(
                request,
                request.getContext().getClusterId(),
                out,
                error ->
                        CheckWritableResponse.newBuilder()
                                .setRegionError(mask.shrink(error))
                                .build(),
                () -> {
                    RegionPeer region = router.leader(request.getContext());
                    region.confirmWritable().join();
                    return CheckWritableResponse.newBuilder()
                            .addAllWarnings(warnings.of(region))
                            .build();
                });
    }

    private static void proposeCheck(RegionPeer region, long checkId) {
        try {
            region.propose(new RaftCommand.ComputeHash(checkId)).join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof RaftOutcomeUnknownException) { // losing a check is harmless
                throw new ConsistencyCheckException(
                        "leadership was lost before the consistency check started; retry the check");
            }
            throw e;
        }
    }

    @Override
    public void getHash(GetHashRequest request, StreamObserver<GetHashResponse> out) {
        Context call = Context.current(); // thread-local
        runBlocking(
                request,
                request.getContext().getClusterId(),
                out,
                error -> GetHashResponse.newBuilder().setRegionError(error).build(),
                () -> {
                    RegionPeer region = router.replica(request.getContext());
                    if (request.hasPeer() && !request.getPeer().equals(region.self())) {
                        throw RegionErrors.regionNotFound(region.id().value());
                    }
                    return awaitChecksum(region, request.getCheckId(), call).toResponse();
                });
    }

    /** Waits until the call is cancelled or times out, because a large region takes minutes. */
    private static ChecksumResults.Result awaitChecksum(
            RegionPeer region, long checkId, Context call) {
        Deadline deadline = call.getDeadline();
        long nanos =
                deadline == null
                        ? TimeUnit.MINUTES.toNanos(DEFAULT_CHECK_TIMEOUT_MINUTES)
                        : deadline.timeRemaining(TimeUnit.NANOSECONDS);
        CompletableFuture<ChecksumResults.Result> result = region.checksum(checkId);
        try {
            for (; ; nanos -= CANCEL_POLL_NANOS) {
                try {
                    return result.get(Math.min(nanos, CANCEL_POLL_NANOS), TimeUnit.NANOSECONDS);
                } catch (TimeoutException e) {
                    if (nanos <= CANCEL_POLL_NANOS || call.isCancelled()) {
                        throw e;
                    }
                }
            }
        } catch (TimeoutException e) {
            throw new ConsistencyCheckException(
                    "consistency check timed out: the replica has not applied the"
                            + " check entry or has not finished its checksum");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ConsistencyCheckException("interrupted");
        } catch (ExecutionException e) {
            throw new CompletionException(e.getCause());
        }
    }

    @Override
    public void createReplica(
            CreateReplicaRequest request, StreamObserver<CreateReplicaResponse> out) {
        run(
                request,
                request.getClusterId(),
                out,
                null,
                () ->
                        verifier.create(
                                        request.getRegion(),
                                        request.getPeer(),
                                        request.getLeaderStoreId(),
                                        request.getApproximateSizeBytes())
                                .thenApply(_ -> CreateReplicaResponse.getDefaultInstance()));
    }

    @Override
    public void destroyReplica(
            DestroyReplicaRequest request, StreamObserver<DestroyReplicaResponse> out) {
        run(
                request,
                request.getClusterId(),
                out,
                null,
                () ->
                        Futures.thenReturn(
                                verifier.remove(request.getRegion(), request.getPeer()),
                                DestroyReplicaResponse.getDefaultInstance()));
    }

    @Override
    public void getMembership(
            GetMembershipRequest request, StreamObserver<GetMembershipResponse> out) {
        run(
                request,
                request.getClusterId(),
                out,
                null,
                () -> verifier.describe(request.getStoreId(), request.getRegionId()));
    }

    private <R> void runBlocking(
            MessageLite request,
            long clusterId,
            StreamObserver<R> out,
            Function<RegionError, R> errorResponse,
            Supplier<R> operation) {
        run(request, clusterId, out, errorResponse, () -> loop.offload(operation));
    }

    /**
     * Starts an operation and completes the call with its outcome.
     *
     * @param errorResponse creates a response from a region error. Null if the response cannot
     *     carry one, in which case the call fails with {@code INVALID_ARGUMENT}.
     */
    private <R> void run(
            MessageLite request,
            long clusterId,
            StreamObserver<R> out,
            @Nullable Function<RegionError, R> errorResponse,
            Supplier<CompletableFuture<R>> operation) {
        if (request.getSerializedSize() > MAX_REQUEST_BYTES) {
            GrpcStatuses.reject(
                    out,
                    Status.INVALID_ARGUMENT,
                    "request is %d bytes; the maximum is %d"
                            .formatted(request.getSerializedSize(), MAX_REQUEST_BYTES));
            return;
        }
        if (!calls.tryAcquire()) {
            GrpcStatuses.reject(
                    out,
                    Status.RESOURCE_EXHAUSTED,
                    MAX_CALLS + " administrative calls are already in flight; retry later");
            return;
        }
        Futures.started(
                        () -> {
                            router.requireCluster(clusterId);
                            return operation.get();
                        })
                .whenComplete((response, failure) -> {
                    calls.release();
                    if (failure == null) {
                        out.onNext(response);
                        out.onCompleted();
                    } else {
                        fail(out, errorResponse, failure);
                    }
                });
    }

    private static <R> void fail(
            StreamObserver<R> out,
            @Nullable Function<RegionError, R> errorResponse,
            Throwable failure) {
        RegionError error = RequestFailure.regionErrorOf(failure);
        if (error == null) {
            out.onError(GrpcStatuses.of(RequestFailure.of(failure)).asRuntimeException());
        } else if (errorResponse == null) {
            GrpcStatuses.reject(
                    out, Status.INVALID_ARGUMENT, "the store rejected the request: " + error);
        } else {
            out.onNext(errorResponse.apply(error));
            out.onCompleted();
        }
    }
}
