package io.flaredb.etcd.service;

import com.google.protobuf.Message;
import com.google.protobuf.MessageLite;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.memory.ResponseWriter;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.rpc.UnaryResponder;
import io.grpc.ServerCallHandler;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Supplier;

/** Binds asynchronous methods to gRPC, with the store's limit on unsent responses. Thread-safe. */
public final class CallBinder {

    /** Each chunk of a large response costs two thread switches. */
    private static final int CHUNK_BYTES = 512 << 10;

    private static final int SMALL_CHUNK_BYTES = 32 << 10;

    private final Supplier<Executor> currentLoop;
    private final MemoryBudget budget;
    private final EtcdRequestLimits limits;

    public CallBinder(
            Supplier<Executor> currentLoop, MemoryBudget budget, EtcdRequestLimits limits) {
        this.currentLoop = currentLoop;
        this.budget = budget;
        this.limits = limits;
    }

    /** The implementation of a unary RPC. It must not block. */
    @FunctionalInterface
    public interface UnaryMethod<Q, R> {
        /** A failure with a gRPC status reaches the client unchanged. */
        CompletableFuture<R> call(Q request, RequestContext context);
    }

    public <Q extends MessageLite, R> ServerCallHandler<Q, R> unary(UnaryMethod<Q, R> method) {
        return bind(method, _ -> (response, call) -> call.respond(response));
    }

    /** Returns the event loop of the calling thread. */
    Executor currentLoop() {
        return currentLoop.get();
    }

    /** Binds a method whose response may be larger than the heap. */
    <Q extends MessageLite, R extends Message> ServerCallHandler<Q, R> paged(
            UnaryMethod<Q, KvResponse<R>> method) {
        return bind(
                method,
                request -> {
                    ResponseWriter writer = ResponseWriter.current();
                    int requestBytes = request.getSerializedSize();
                    return (response, call) ->
                            response.sendTo(
                                    call,
                                    writer,
                                    budget.isShort() ? SMALL_CHUNK_BYTES : CHUNK_BYTES,
                                    requestBytes);
                });
    }

    /**
     * @param senders is called in the context of each call
     */
    private <Q extends MessageLite, T, R> ServerCallHandler<Q, R> bind(
            UnaryMethod<Q, T> method, Function<Q, BiConsumer<T, UnaryResponder<R>>> senders) {
        return ServerCalls.asyncUnaryCall((request, observer) -> {
            var call =
                    new UnaryResponder<>(
                            (ServerCallStreamObserver<R>) observer, currentLoop.get(), budget, "");
            BiConsumer<T, UnaryResponder<R>> sender = senders.apply(request);
            Futures.started(() -> method.call(limits.checkSize(request), call))
                    .whenComplete((response, error) -> {
                        if (error == null) {
                            sender.accept(response, call);
                        } else {
                            observer.onError(Futures.unwrap(error));
                        }
                    });
        });
    }
}
