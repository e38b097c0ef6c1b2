package io.flaredb.etcd.lock;

import com.google.protobuf.MessageLite;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.service.EtcdKvService;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.StreamTerminator;
import io.flaredb.etcd.watch.EtcdWatchDispatcher;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/** Runs the calls of the Lock and Election services within a memory limit. Thread-safe. */
public final class RecipeRunner implements AutoCloseable {
    /** Covers the stack and the objects of a waiting call. */
    private static final int CALL_OVERHEAD_BYTES = 4 * 1024;

    /** A call holds its name in the request, in its key and in both ends of a range. */
    private static final int REQUEST_COPIES = 4;

    // All key spaces share the heap.
    private static final MemoryBudget WAITING_BYTES =
            new MemoryBudget(HeapBudget.ETCD_LOCKS, HeapBudget.ETCD_LOCKS.bytes() / 3 * 2);
    private static final MemoryBudget OTHER_BYTES =
            new MemoryBudget(HeapBudget.ETCD_LOCKS, HeapBudget.ETCD_LOCKS.bytes() / 3);

    private final EtcdKvService kv;
    private final EtcdLeaseService leases;
    private final EtcdWatchDispatcher watches;
    private final MemoryBudget waitingBytes;

    /** Separate, so that waiters cannot keep a holder from releasing its lock. */
    private final MemoryBudget otherBytes;

    private final Set<RecipeCall> calls = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    public RecipeRunner(EtcdKvService kv, EtcdLeaseService leases, EtcdWatchDispatcher watches) {
        this(kv, leases, watches, WAITING_BYTES, OTHER_BYTES);
    }

    RecipeRunner(
            EtcdKvService kv,
            EtcdLeaseService leases,
            EtcdWatchDispatcher watches,
            MemoryBudget waitingBytes,
            MemoryBudget otherBytes) {
        this.kv = kv;
        this.leases = leases;
        this.watches = watches;
        this.waitingBytes = waitingBytes;
        this.otherBytes = otherBytes;
    }

    /** Binds a method that does not wait for other clients. */
    <Q extends MessageLite, R> ServerCallHandler<Q, R> brief(BiFunction<Q, RecipeCall, R> method) {
        return unary(otherBytes, method);
    }

    /** Binds a method that may wait indefinitely. */
    <Q extends MessageLite, R> ServerCallHandler<Q, R> waiting(
            BiFunction<Q, RecipeCall, R> method) {
        return unary(waitingBytes, method);
    }

    private <Q extends MessageLite, R> ServerCallHandler<Q, R> unary(
            MemoryBudget memory, BiFunction<Q, RecipeCall, R> method) {
        return named(name ->
                ServerCalls.asyncUnaryCall((request, observer) ->
                        start(
                                name,
                                memory,
                                request,
                                observer,
                                call -> observer.onNext(method.apply(request, call)))));
    }

    /** A server-streaming method. Its consumer blocks while the client does not read. */
    @FunctionalInterface
    interface StreamingRecipe<Q, R> {
        void run(Q request, RecipeCall call, Consumer<R> responses);
    }

    <Q extends MessageLite, R> ServerCallHandler<Q, R> streaming(StreamingRecipe<Q, R> method) {
        return named(name ->
                ServerCalls.asyncServerStreamingCall((request, observer) -> {
                    var stream = (ServerCallStreamObserver<R>) observer;
                    start(
                            name,
                            waitingBytes,
                            request,
                            stream,
                            call ->
                                    method.run(
                                            request,
                                            call,
                                            response -> {
                                                stream.onNext(response);
                                                call.awaitUntil(stream::isReady);
                                            }));
                }));
    }

    /** Gives a handler the name of its method in logs. */
    private static <Q, R> ServerCallHandler<Q, R> named(
            Function<String, ServerCallHandler<Q, R>> handler) {
        return (call, headers) ->
                handler.apply("Etcd" + call.getMethodDescriptor().getBareMethodName())
                        .startCall(call, headers);
    }

    private void start(
            String logName,
            MemoryBudget memory,
            MessageLite request,
            StreamObserver<?> observer,
            Consumer<RecipeCall> body) {
        RecipeCall call =
                new RecipeCall(kv, leases, watches, CallerIdentity.current(), logName, memory);
        try {
            call.holdRequest(
                    CALL_OVERHEAD_BYTES
                            + REQUEST_COPIES
                                    * watches.requestLimits()
                                            .checkSize(request)
                                            .getSerializedSize());
        } catch (EtcdException e) {
            observer.onError(e);
            return;
        }
        var transport = (ServerCallStreamObserver<?>) observer;
        transport.setOnCancelHandler(() -> call.abort(Status.CANCELLED));
        transport.setOnCloseHandler(() -> call.abort(Status.CANCELLED));
        transport.setOnReadyHandler(call::wake);
        calls.add(call);
        if (closed) {
            call.abort(StreamTerminator.STOPPED);
        }
        kv.scheduler()
                .virtualThreads("etcd-recipe")
                .execute(() -> {
                    try {
                        body.accept(call);
                        observer.onCompleted();
                    } catch (RuntimeException | Error e) {
                        observer.onError(statusOf(e).asRuntimeException());
                    } finally {
                        call.releaseAfterClose();
                        calls.remove(call);
                    }
                });
    }

    /** etcd loses the code of every error here. Transient errors keep it, so that clients retry. */
    private static Status statusOf(Throwable error) {
        Status status = Status.fromThrowable(error);
        return switch (status.getCode()) {
            case UNAVAILABLE, RESOURCE_EXHAUSTED, CANCELLED -> status;
            default ->
                    Status.UNKNOWN.withDescription(
                            status.getDescription() == null
                                    ? error.toString()
                                    : status.getDescription());
        };
    }

    /** Ends the waiting calls. Their keys remain, so a retry on another node keeps its place. */
    @Override
    public void close() {
        closed = true;
        calls.forEach(call -> call.abort(StreamTerminator.STOPPED));
    }
}
