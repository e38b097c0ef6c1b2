package io.flaredb.server.rpc;

import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.ReleaseLockResponse;
import io.flaredb.proto.kv.RenewLockResponse;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.proxy.LockProxy;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Context;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Serves {@code lockpb.proto} over gRPC. Thread-safe. */
public final class LockService extends FlareLockGrpc.FlareLockImplBase {
    static final RequestFailure NOT_JOINED =
            new RequestFailure(
                    RequestFailure.Code.UNAVAILABLE,
                    "the store has not joined its cluster yet; retry later",
                    null);

    private final EventLoops loops;
    private final MemoryBudget responseBudget;
    private volatile @Nullable LockProxy proxy;

    public LockService(EventLoops loops, MemoryBudget responseBudget) {
        this.loops = loops;
        this.responseBudget = responseBudget;
    }

    /** Enables the service, after the store has joined its cluster. */
    public void forwardWith(LockProxy lockProxy) {
        this.proxy = lockProxy;
    }

    @Override
    public void acquire(AcquireLockRequest request, StreamObserver<AcquireLockResponse> observer) {
        AdmissionControl.earlyRelease().run();
        CompletableFuture<Void> ended = new CompletableFuture<>();
        Context.current().addListener(context -> ended.complete(null), Runnable::run);
        serve(observer, (locks, call) -> locks.acquire(request, call.caller(), ended, call));
    }

    @Override
    public void renew(LockHandle lock, StreamObserver<RenewLockResponse> observer) {
        serve(observer, (locks, call) -> locks.renew(lock, call, call));
    }

    @Override
    public void release(LockHandle lock, StreamObserver<ReleaseLockResponse> observer) {
        serve(observer, (locks, call) -> locks.release(lock, call, call));
    }

    private <R> void serve(
            StreamObserver<R> observer, BiConsumer<LockProxy, UnaryResponder<R>> method) {
        var call =
                new UnaryResponder<>(
                        (ServerCallStreamObserver<R>) observer,
                        loops.current(),
                        responseBudget,
                        "");
        LockProxy locks = proxy;
        if (locks == null) {
            call.fail(NOT_JOINED);
        } else {
            method.accept(locks, call);
        }
    }
}
