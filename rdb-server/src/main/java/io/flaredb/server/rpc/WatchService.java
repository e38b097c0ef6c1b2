package io.flaredb.server.rpc;

import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.server.watch.WatchHandler;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;

/** Serves {@code watchpb.proto} over gRPC. Thread-safe. */
public final class WatchService implements BindableService {
    private final WatchHandler handler;

    public WatchService(WatchHandler handler) {
        this.handler = handler;
    }

    @Override
    public ServerServiceDefinition bindService() {
        ServiceDescriptor service =
                ServiceDescriptor.newBuilder(FlareWatchGrpc.SERVICE_NAME)
                        .setSchemaDescriptor(
                                FlareWatchGrpc.getServiceDescriptor().getSchemaDescriptor())
                        .addMethod(RegionWatchCall.METHOD)
                        .build();
        return ServerServiceDefinition.builder(service)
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
