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
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import java.io.InputStream;

/** Adapts a {@code WatchRegion} call to the watch handler. */
final class RegionWatchCall implements WatchSink {
    /**
     * A response that resets its stream. Closing a call would queue the status behind the unsent
     * data. A gRPC server resets a stream, and drops that data, only if a marshaller throws.
     */
    private static final WatchRegionResponse RESET = WatchRegionResponse.newBuilder().build();

    private static final StatusRuntimeException STALLED =
            Status.UNAVAILABLE
                    .withDescription("the client does not read its watch stream")
                    .asRuntimeException();

    /** The descriptor under which the method must be bound. */
    static final MethodDescriptor<WatchRegionRequest, WatchRegionResponse> METHOD = resettable();

    static {
        STALLED.setStackTrace(new StackTraceElement[0]); // gRPC logs the exception
    }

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

    private static MethodDescriptor<WatchRegionRequest, WatchRegionResponse> resettable() {
        var method = FlareWatchGrpc.getWatchRegionMethod();
        Marshaller<WatchRegionResponse> responses =
                new Marshaller<>() {
                    @Override
                    @SuppressWarnings("ReferenceEquality")
                    public InputStream stream(WatchRegionResponse response) {
                        if (response == RESET) {
                            throw STALLED;
                        }
                        return method.streamResponse(response);
                    }

                    @Override
                    public WatchRegionResponse parse(InputStream response) {
                        return method.parseResponse(response);
                    }
                };
        return method.toBuilder(method.getRequestMarshaller(), responses).build();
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
