package io.flaredb.server.rpc;

import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.WatchProxy;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchStream;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ServerCallStreamObserver;

/** Adapts a {@code Watch} call to the watch proxy. */
final class ForwardedWatchCall implements WatchProxy.Call {
    private static final WatchResponse RESET = WatchResponse.newBuilder().build();

    /** The descriptor under which the method must be bound. */
    static final MethodDescriptor<WatchRequest, WatchResponse> METHOD =
            StreamReset.resettable(FlareWatchGrpc.getWatchMethod(), RESET);

    private final ServerCallStreamObserver<WatchResponse> call;

    private ForwardedWatchCall(ServerCallStreamObserver<WatchResponse> call) {
        this.call = call;
    }

    /** Must be called while gRPC is starting the call, because it installs the call's handlers. */
    static void start(
            WatchProxy proxy, WatchRequest request, ServerCallStreamObserver<WatchResponse> call) {
        call.setOnReadyThreshold(1); // ready means that nothing is unsent
        call.setOnCancelHandler(() -> {}); // without a handler, sending after a cancellation throws
        WatchStream stream =
                proxy.open(request, CallerIdentity.current(), new ForwardedWatchCall(call));
        call.setOnReadyHandler(stream::onReady);
        call.setOnCancelHandler(stream::cancel);
    }

    @Override
    public boolean isReady() {
        return call.isReady();
    }

    @Override
    public void send(WatchResponse response) {
        call.onNext(response);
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
