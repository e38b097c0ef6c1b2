package io.flaredb.cluster;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ServerCalls;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Forwards the unary RPCs of a cluster with one store, and can drop the response to a write. It
 * replaces the store's address in all routes, so clients send every request through it.
 */
final class LossyProxy implements AutoCloseable {
    private final ManagedChannel pd;
    private final ManagedChannel store;
    private final Server server;
    private final AtomicReference<@Nullable Runnable> beforeDrop = new AtomicReference<>();

    private volatile boolean dropsAll;
    private volatile @Nullable ByteString replacement;
    private final Set<Class<?>> droppedTypes = ConcurrentHashMap.newKeySet();
    private final Set<Class<?>> requestTypes = ConcurrentHashMap.newKeySet();
    private final List<ResolveWriteRequest> resolutions = new CopyOnWriteArrayList<>();

    LossyProxy(String pdAddress, String storeAddress) throws IOException {
        pd = Grpc.newChannelBuilder(pdAddress, InsecureChannelCredentials.create()).build();
        store = Grpc.newChannelBuilder(storeAddress, InsecureChannelCredentials.create()).build();
        var kvService = ServerServiceDefinition.builder(FlareKvGrpc.SERVICE_NAME);
        var internalService = ServerServiceDefinition.builder(FlareKvInternalGrpc.SERVICE_NAME);
        for (KvMethod<?, ?> method : KvMethod.values()) {
            boolean isPublic =
                    FlareKvGrpc.SERVICE_NAME.equals(method.descriptor().getServiceName());
            (isPublic ? kvService : internalService).addMethod(forwardToStore(method));
        }
        var pdService =
                ServerServiceDefinition.builder(PlacementDriverGrpc.SERVICE_NAME)
                        .addMethod(
                                forward(
                                        pd,
                                        PlacementDriverGrpc.getGetClusterInfoMethod(),
                                        response -> response))
                        .addMethod(
                                forward(
                                        pd,
                                        PlacementDriverGrpc.getGetRegionMethod(),
                                        response -> {
                                            var rewritten = response.toBuilder();
                                            rewritten
                                                    .getRouteBuilder()
                                                    .getStoresBuilderList()
                                                    .forEach(each -> each.setAddress(address()));
                                            return rewritten.build();
                                        }));
        pdService.addMethod(
                forward(
                        pd,
                        PlacementDriverGrpc.getScanRegionsMethod(),
                        response -> {
                            var rewritten = response.toBuilder();
                            rewritten.getRoutesBuilderList().stream()
                                    .flatMap(route -> route.getStoresBuilderList().stream())
                                    .forEach(each -> each.setAddress(address()));
                            return rewritten.build();
                        }));
        var regionService =
                ServerServiceDefinition.builder(FlareRegionGrpc.SERVICE_NAME)
                        .addMethod(
                                forward(
                                        store,
                                        FlareRegionGrpc.getSplitRegionMethod(),
                                        response ->
                                                dropIfRequested(
                                                        response, !response.hasRegionError())))
                        .addMethod(
                                forward(
                                        store,
                                        FlareRegionGrpc.getMergeRegionMethod(),
                                        response ->
                                                dropIfRequested(
                                                        response, !response.hasRegionError())));
        server =
                NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                        .addService(kvService.build())
                        .addService(internalService.build())
                        .addService(pdService.build())
                        .addService(regionService.build())
                        .build()
                        .start();
    }

    String address() {
        return "127.0.0.1:" + server.getPort();
    }

    /** After the store has applied the next write, runs an action and then drops the response. */
    void dropNextWriteResponse(Runnable action) {
        beforeDrop.set(action);
    }

    /** From now on, drops the response to every write that the store has applied. */
    void dropAllWriteResponses() {
        dropsAll = true;
    }

    void stopDropping() {
        dropsAll = false;
    }

    /** Sends another value under the request ID of each CAS put, as a copy of the client would. */
    void replaceValues(ByteString value) {
        replacement = value;
    }

    @SuppressWarnings("unchecked") // the copy has the type of the request
    private <Q> Q replaced(Q request) {
        ByteString value = replacement;
        return value != null && request instanceof CasPutRequest put
                ? (Q) put.toBuilder().setValue(value).build()
                : request;
    }

    private <Q, R> ServerMethodDefinition<Q, R> forwardToStore(KvMethod<Q, R> method) {
        return forward(
                store,
                method.descriptor(),
                response ->
                        dropIfRequested(
                                response,
                                method.kind() == KvMethod.Kind.WRITE
                                        && method.regionError(response) == null));
    }

    /** Returns how many types of response have been dropped. */
    int droppedTypes() {
        return droppedTypes.size();
    }

    Set<Class<?>> requestTypes() {
        return requestTypes;
    }

    List<ResolveWriteRequest> resolutions() {
        return resolutions;
    }

    private <R> R dropIfRequested(R response, boolean applied) {
        Runnable action = applied ? beforeDrop.getAndSet(null) : null;
        if (action != null) {
            action.run();
        }
        if (action != null || (applied && dropsAll)) {
            droppedTypes.add(response.getClass());
            throw Status.UNAVAILABLE.withDescription("response dropped").asRuntimeException();
        }
        return response;
    }

    private <Q, R> ServerMethodDefinition<Q, R> forward(
            Channel target, MethodDescriptor<Q, R> method, UnaryOperator<R> filter) {
        return ServerMethodDefinition.create(
                method,
                ServerCalls.asyncUnaryCall((request, out) -> {
                    if (request instanceof ResolveWriteRequest resolution) {
                        resolutions.add(resolution);
                    }
                    requestTypes.add(request.getClass());
                    try {
                        out.onNext(
                                filter.apply(
                                        ClientCalls.blockingUnaryCall(
                                                target,
                                                method,
                                                CallOptions.DEFAULT,
                                                replaced(request))));
                        out.onCompleted();
                    } catch (StatusRuntimeException e) {
                        out.onError(e);
                    }
                }));
    }

    @Override
    public void close() {
        server.shutdownNow();
        pd.shutdownNow();
        store.shutdownNow();
    }
}
