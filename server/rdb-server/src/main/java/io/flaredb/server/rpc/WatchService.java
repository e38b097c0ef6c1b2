package io.flaredb.server.rpc;

import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.flaredb.server.proxy.WatchProxy;
import io.flaredb.server.watch.WatchHandler;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import org.jspecify.annotations.Nullable;

/** Serves {@code watchpb.proto} over gRPC. Thread-safe. */
public final class WatchService implements BindableService {
    private final WatchHandler handler;
    private volatile @Nullable WatchProxy proxy;

    public WatchService(WatchHandler handler) {
        this.handler = handler;
    }

    /** Enables the {@code Watch} RPC, after the store has joined its cluster. */
    public void forwardWith(WatchProxy watchProxy) {
        this.proxy = watchProxy;
    }

    private void forward(WatchRequest request, StreamObserver<WatchResponse> observer) {
        WatchProxy target = proxy;
        if (target == null) {
            observer.onError(
                    Status.UNAVAILABLE
                            .withDescription(
                                    "the store has not joined its cluster yet; retry later")
                            .asRuntimeException());
        } else {
            ForwardedWatchCall.start(
                    target, request, (ServerCallStreamObserver<WatchResponse>) observer);
        }
    }

    @Override
    public ServerServiceDefinition bindService() {
        ServiceDescriptor service =
                ServiceDescriptor.newBuilder(FlareWatchGrpc.SERVICE_NAME)
                        .setSchemaDescriptor(
                                FlareWatchGrpc.getServiceDescriptor().getSchemaDescriptor())
                        .addMethod(ForwardedWatchCall.METHOD)
                        .addMethod(RegionWatchCall.METHOD)
                        .build();
        return ServerServiceDefinition.builder(service)
                .addMethod(
                        ForwardedWatchCall.METHOD,
                        ServerCalls.asyncServerStreamingCall(this::forward))
                .addMethod(
                        RegionWatchCall.METHOD,
                        ServerCalls.asyncServerStreamingCall((request, observer) ->
                                RegionWatchCall.start(
                                        handler,
                                        request,
                                        (ServerCallStreamObserver<WatchRegionResponse>) observer)))
                .build();
    }
}
