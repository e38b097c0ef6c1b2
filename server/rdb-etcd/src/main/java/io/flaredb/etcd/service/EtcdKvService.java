package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.LargeRequestMemory;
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
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Serves etcd's {@code KV} service. Thread-safe. */
public final class EtcdKvService implements BindableService {
    private static final Executor SWEEP_POLL =
            CompletableFuture.delayedExecutor(20, TimeUnit.MILLISECONDS);

    private final KeySpaceClient keySpace;
    private final CallBinder binder;
    private final RangeAssembler ranges;

    public EtcdKvService(KeySpaceClient keySpace, CallBinder binder) {
        this.keySpace = keySpace;
        this.binder = binder;
        this.ranges = new RangeAssembler(keySpace, LargeRequestMemory.OF_PROCESS);
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(KVGrpc.getServiceDescriptor())
                .addMethod(KVGrpc.getRangeMethod(), binder.unary(this::range))
                .addMethod(KVGrpc.getPutMethod(), binder.unary(this::put))
                .addMethod(KVGrpc.getDeleteRangeMethod(), binder.unary(this::deleteRange))
                .addMethod(KVGrpc.getTxnMethod(), binder.unary(this::txn))
                .addMethod(KVGrpc.getCompactMethod(), binder.unary(this::compact))
                .build();
    }

    public CompletableFuture<RangeResponse> range(RangeRequest request, RequestContext context) {
        return ranges.read(request, context);
    }

    public CompletableFuture<PutResponse> put(PutRequest request, RequestContext context) {
        return keySpace.execute(KeySpaceRequest.newBuilder().setPut(request).build(), context)
                .thenApply(response ->
                        response.getPut().toBuilder().setHeader(header(response)).build());
    }

    public CompletableFuture<DeleteRangeResponse> deleteRange(
            DeleteRangeRequest request, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setDeleteRange(request).build(), context)
                .thenApply(response ->
                        response.getDeleteRange().toBuilder().setHeader(header(response)).build());
    }

    public CompletableFuture<TxnResponse> txn(TxnRequest request, RequestContext context) {
        return keySpace.execute(KeySpaceRequest.newBuilder().setTxn(request).build(), context)
                .thenApply(response ->
                        response.getTxn().toBuilder().setHeader(header(response)).build());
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
                        SWEEP_POLL.execute(() -> awaitSweep(revision, context, then));
                    }
                });
    }

    private ResponseHeader header(KeySpaceResponse response) {
        return keySpace.header(response.getRevision());
    }
}
