package io.flaredb.server.rpc;

import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ServerCallStreamObserver;

/** Adapts a {@code WatchRegion} call to the watch handler. */
final class RegionWatchCall implements WatchSink {
    private static final WatchRegionResponse RESET = WatchRegionResponse.newBuilder().build();

    /** The descriptor under which the method must be bound. */
    static final MethodDescriptor<WatchRegionRequest, WatchRegionResponse> METHOD =
            StreamReset.resettable(FlareWatchGrpc.getWatchRegionMethod(), RESET);

    private final ServerCallStreamObserver<WatchRegionResponse> call;

    private RegionWatchCall(ServerCallStreamObserver<WatchRegionResponse> call) {
        this.call = call;
    }

    /** Must be called while gRPC is starting the call, because it installs the call's handlers. */
    static void start(
            WatchHandler handler,
            WatchRegionRequest request,
            ServerCallStreamObserver<WatchRegionResponse> call) {
        call.setOnReadyThreshold(1); // ready means that nothing is unsent
        call.setOnCancelHandler(() -> {}); // without a handler, sending after a cancellation throws
        WatchStream stream =
                handler.open(request, CallerIdentity.current(), new RegionWatchCall(call));
        call.setOnReadyHandler(stream::onReady);
        call.setOnCancelHandler(stream::cancel);
    }

    @Override
    public boolean isReady() {
        return call.isReady();
    }

    @Override
    public void send(WatchRegionResponse response) {
        call.onNext(response);
    }

    @Override
    public void complete() {
        call.onCompleted();
    }

    @Override
    public void fail(RequestFailure failure) {
        call.onError(GrpcStatuses.of(failure).asRuntimeException());
    }

    @Override
    public void reset() {
        call.onNext(RESET);
    }
}
