package io.flaredb.etcd.service;

import com.google.protobuf.Message;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.CompactionResponse;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.DeleteRangeResponse;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RangeStreamResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.request.EtcdValidator;
import io.flaredb.etcd.request.RequestTraits;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.rpc.ServiceDescriptors;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Serves etcd's {@code KV} service. Thread-safe. */
public final class EtcdKvService implements BindableService {
    private static final Duration SWEEP_POLL_INTERVAL = Duration.ofMillis(20);

    /**
     * The wire does not show the type of a method. As a unary one, it has the admission control and
     * the memory limits of Range. Its further messages bypass gRPC.
     */
    private static final MethodDescriptor<RangeRequest, RangeStreamResponse> RANGE_STREAM =
            KVGrpc.getRangeStreamMethod().toBuilder()
                    .setType(MethodDescriptor.MethodType.UNARY)
                    .build();

    private final KeySpaceClient keySpace;
    private final CallBinder binder;
    private final MemoryBudget memory;

    public EtcdKvService(KeySpaceClient keySpace, CallBinder binder, MemoryBudget memory) {
        this.keySpace = keySpace;
        this.binder = binder;
        this.memory = memory;
    }

    public TaskScheduler scheduler() {
        return keySpace.scheduler();
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(
                        ServiceDescriptors.replacing(KVGrpc.getServiceDescriptor(), RANGE_STREAM))
                .addMethod(RANGE_STREAM, binder.paged(this::rangeStream))
                .addMethod(KVGrpc.getRangeMethod(), binder.paged(this::range))
                .addMethod(KVGrpc.getPutMethod(), binder.paged(this::put))
                .addMethod(KVGrpc.getDeleteRangeMethod(), binder.paged(this::deleteRange))
                .addMethod(KVGrpc.getTxnMethod(), binder.paged(this::txn))
                .addMethod(KVGrpc.getCompactMethod(), binder.unary(this::compact))
                .build();
    }

    public CompletableFuture<KvResponse<RangeResponse>> range(
            RangeRequest request, RequestContext context) {
        return execute(
                KeySpaceRequest.newBuilder().setRange(request).build(),
                context,
                response -> response.getRange().toBuilder().setHeader(header(response)).build());
    }

    private CompletableFuture<KvResponse<RangeStreamResponse>> rangeStream(
            RangeRequest request, RequestContext context) {
        EtcdValidator.checkStream(request);
        return execute(
                KeySpaceRequest.newBuilder().setRange(request).build(),
                context,
                response ->
                        RangeStreamResponse.newBuilder()
                                .setRangeResponse(
                                        response.getRange().toBuilder().setHeader(header(response)))
                                .build());
    }

    public CompletableFuture<KvResponse<PutResponse>> put(
            PutRequest request, RequestContext context) {
        return execute(
                KeySpaceRequest.newBuilder().setPut(request).build(),
                context,
                response -> response.getPut().toBuilder().setHeader(header(response)).build());
    }

    public CompletableFuture<KvResponse<DeleteRangeResponse>> deleteRange(
            DeleteRangeRequest request, RequestContext context) {
        return execute(
                KeySpaceRequest.newBuilder().setDeleteRange(request).build(),
                context,
                response ->
                        response.getDeleteRange().toBuilder().setHeader(header(response)).build());
    }

    public CompletableFuture<KvResponse<TxnResponse>> txn(
            TxnRequest request, RequestContext context) {
        return execute(
                KeySpaceRequest.newBuilder().setTxn(request).build(),
                context,
                response -> response.getTxn().toBuilder().setHeader(header(response)).build());
    }

    private <R extends Message> CompletableFuture<KvResponse<R>> execute(
            KeySpaceRequest request,
            RequestContext context,
            Function<KeySpaceResponse, R> message) {
        boolean isWrite = RequestTraits.methodOf(request) == KvMethod.EXTENSION_WRITE;
        return keySpace.execute(request, context)
                .thenApply(response ->
                        new KvResponse<>(
                                message.apply(response),
                                response,
                                isWrite,
                                keySpace,
                                memory,
                                context));
    }

    private CompletableFuture<CompactionResponse> compact(
            CompactionRequest request, RequestContext context) {
        return keySpace.execute(KeySpaceRequest.newBuilder().setCompact(request).build(), context)
                .thenCompose(response -> {
                    CompletableFuture<CompactionResponse> result = new CompletableFuture<>();
                    var compacted =
                            CompactionResponse.newBuilder().setHeader(header(response)).build();
                    if (request.getPhysical()) {
                        awaitSweep(
                                request.getRevision(), context, () -> result.complete(compacted));
                    } else {
                        result.complete(compacted);
                    }
                    return result;
                });
    }

    /** The compaction has taken effect, so a failed read only ends the wait. */
    private void awaitSweep(long revision, RequestContext context, Runnable then) {
        keySpace.state(context)
                .whenComplete((state, error) -> {
                    if (error != null
                            || context.isCancelled()
                            || state.getSweepDeadlineMs() == 0
                            || state.getSweepRevision() > revision) {
                        then.run();
                    } else {
                        scheduler()
                                .delayedExecutor(SWEEP_POLL_INTERVAL)
                                .execute(() -> awaitSweep(revision, context, then));
                    }
                });
    }

    private ResponseHeader header(KeySpaceResponse response) {
        return keySpace.header(response.getRevision());
    }
}
