package io.flaredb.etcd.service;

import com.google.protobuf.MessageLite;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.EventLoops;
import io.flaredb.server.admission.ResponseMemoryBudget;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.rpc.UnaryResponder;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import java.util.concurrent.CompletableFuture;

/** Binds asynchronous methods to gRPC, with the store's limit on unsent responses. Thread-safe. */
public record CallBinder(EventLoops loops, ResponseMemoryBudget budget) {
    /** The limit of etcd's gRPC server. */
    private static final int MAX_REQUEST_BYTES = 2 << 20;

    /** The implementation of a unary RPC. It must not block. */
    @FunctionalInterface
    public interface UnaryMethod<Q, R> {
        /** A failure with a gRPC status reaches the client unchanged. */
        CompletableFuture<R> call(Q request, RequestContext context);
    }

    public <Q extends MessageLite, R> ServerCallHandler<Q, R> unary(UnaryMethod<Q, R> method) {
        return ServerCalls.asyncUnaryCall((request, observer) -> {
            var call =
                    new UnaryResponder<>(
                            (ServerCallStreamObserver<R>) observer, loops.current(), budget, "");
            Futures.started(() -> method.call(checkSize(request), call))
                    .whenComplete((response, error) -> {
                        if (error == null) {
                            call.respond(response);
                        } else {
                            observer.onError(Futures.unwrap(error));
                        }
                    });
        });
    }

    /** Returns the request, or throws {@link EtcdException} if etcd would not have decoded it. */
    public static <Q extends MessageLite> Q checkSize(Q request) {
        if (request.getSerializedSize() > MAX_REQUEST_BYTES) {
            throw new EtcdException(
                    Status.RESOURCE_EXHAUSTED.withDescription(
                            "grpc: received message larger than max (%d vs. %d)"
                                    .formatted(request.getSerializedSize(), MAX_REQUEST_BYTES)));
        }
        return request;
    }
}
