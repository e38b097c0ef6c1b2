package io.flaredb.pd.server;

import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.policy.PolicyAdmin;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.Privileges;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;

/**
 * Binds the methods of one gRPC service to their handlers, and maps the handlers' exceptions.
 * {@link #build} fails if a method has no handler.
 */
final class PdServiceBuilder {
    private final PdNode node;
    private final ServerServiceDefinition.Builder service;

    /** Runs blocking calls, each on its own thread, and rejects those beyond a limit. */
    record CallLimit(ThreadFactory threads, Semaphore permits, String rejection) {}

    /** A call that may block. */
    record BlockingCall<Q>(Q request, CallerIdentity caller, BooleanSupplier isCancelled) {}

    PdServiceBuilder(PdNode node, ServiceDescriptor descriptor) {
        this.node = node;
        this.service = ServerServiceDefinition.builder(descriptor);
    }

    ServerServiceDefinition build() {
        return service.build();
    }

    <Q, R> void stream(
            MethodDescriptor<Q, R> method, ServerCalls.BidiStreamingMethod<Q, R> handler) {
        service.addMethod(method, ServerCalls.asyncBidiStreamingCall(handler));
    }

    /** Binds a handler that completes the call itself. */
    <Q, R> void async(
            MethodDescriptor<Q, R> method, BiConsumer<Q, ServerCallStreamObserver<R>> handler) {
        service.addMethod(
                method,
                ServerCalls.asyncUnaryCall((request, observer) -> {
                    var call = (ServerCallStreamObserver<R>) observer;
                    call.setOnCancelHandler(
                            () -> {}); // Otherwise responding to a cancelled call throws.
                    handler.accept(request, call);
                }));
    }

    /** Binds a handler that does not block and needs no leader. */
    <Q, R> void local(MethodDescriptor<Q, R> method, Function<Q, R> handler) {
        async(method, (request, call) -> complete(call, () -> handler.apply(request)));
    }

    /**
     * Binds a handler that does not block. It runs on the confirmed leader of the request's
     * cluster.
     */
    <Q, R> void read(MethodDescriptor<Q, R> method, BiFunction<PlacementDriver, Q, R> handler) {
        BiFunction<PlacementDriver, Q, R> checked = checkingCluster(method, handler);
        async(method, (request, call) -> onLeader(call, driver -> checked.apply(driver, request)));
    }

    /** Like {@link #read}, for a response that contains keys. */
    <Q, R> void view(MethodDescriptor<Q, R> method, BiFunction<TopologyView, Q, R> handler) {
        ToLongFunction<Q> clusterId = PolicyAdmin.longField(method, "cluster_id");
        AccessControl access = node.options().environment().accessControl();
        async(
                method,
                (request, call) -> {
                    Privileges caller = access.privilegesOrNone(CallerIdentity.current());
                    onLeader(
                            call,
                            driver -> {
                                driver.requireCluster(clusterId.applyAsLong(request));
                                return handler.apply(new TopologyView(driver, caller), request);
                            });
                });
    }

    /** Binds a handler that may block. */
    <Q, R> void blocking(
            MethodDescriptor<Q, R> method, CallLimit limit, Function<BlockingCall<Q>, R> handler) {
        async(
                method,
                (request, call) -> {
                    if (!limit.permits().tryAcquire()) {
                        reject(
                                call,
                                Status.RESOURCE_EXHAUSTED,
                                limit.rejection() + "; retry later");
                        return;
                    }
                    var blocking =
                            new BlockingCall<>(
                                    request, CallerIdentity.current(), call::isCancelled);
                    Supplier<R> work =
                            () -> {
                                try {
                                    return handler.apply(blocking);
                                } finally {
                                    limit.permits().release();
                                }
                            };
                    limit.threads().newThread(() -> complete(call, work)).start();
                });
    }

    /** Binds a handler that may block. It runs on the confirmed leader of the request's cluster. */
    <Q, R> void blockingOnLeader(
            MethodDescriptor<Q, R> method,
            CallLimit limit,
            BiFunction<PlacementDriver, BlockingCall<Q>, R> handler) {
        ToLongFunction<Q> clusterId = PolicyAdmin.longField(method, "cluster_id");
        blocking(
                method,
                limit,
                call -> {
                    PlacementDriver driver = node.confirmLeadership().join();
                    driver.requireCluster(clusterId.applyAsLong(call.request()));
                    return handler.apply(driver, call);
                });
    }

    /** Runs {@code work}, which must not block, on the confirmed leader. */
    <R> void onLeader(StreamObserver<R> call, Function<PlacementDriver, R> work) {
        node.confirmLeadership()
                .whenComplete((driver, failure) -> {
                    if (failure != null) {
                        call.onError(PdStatusMapper.of(failure));
                    } else {
                        complete(call, () -> work.apply(driver));
                    }
                });
    }

    /** Returns a handler that first checks the field {@code cluster_id} of the method's request. */
    static <Q, R> BiFunction<PlacementDriver, Q, R> checkingCluster(
            MethodDescriptor<Q, R> method, BiFunction<PlacementDriver, Q, R> handler) {
        ToLongFunction<Q> clusterId = PolicyAdmin.longField(method, "cluster_id");
        return (driver, request) -> {
            driver.requireCluster(clusterId.applyAsLong(request));
            return handler.apply(driver, request);
        };
    }

    static void reject(StreamObserver<?> call, Status status, String description) {
        call.onError(status.withDescription(description).asRuntimeException());
    }

    static <R> void complete(StreamObserver<R> call, Supplier<R> work) {
        R response;
        try {
            response = work.get();
        } catch (RuntimeException e) {
            call.onError(PdStatusMapper.of(e));
            return;
        }
        call.onNext(response);
        call.onCompleted();
    }
}
