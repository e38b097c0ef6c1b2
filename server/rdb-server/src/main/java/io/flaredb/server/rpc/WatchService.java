package io.flaredb.server.rpc;

import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.proxy.WatchProxy;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.traffic.RequestErrors;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.ServerServiceDefinition;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Serves {@code watchpb.proto} over gRPC. Thread-safe. */
public final class WatchService implements BindableService {
    // Sending one of these instances resets the stream; see StreamReset.
    private static final WatchResponse RESET = WatchResponse.newBuilder().build();
    private static final WatchRegionResponse REGION_RESET =
            WatchRegionResponse.newBuilder().build();

    private static final MethodDescriptor<WatchRequest, WatchResponse> WATCH =
            StreamReset.resettable(FlareWatchGrpc.getWatchMethod(), RESET);
    private static final MethodDescriptor<WatchRegionRequest, WatchRegionResponse> WATCH_REGION =
            StreamReset.resettable(FlareWatchGrpc.getWatchRegionMethod(), REGION_RESET);

    private final WatchHandler handler;
    private final RequestErrors errors;
    private final AccessControl access;
    private volatile @Nullable WatchProxy proxy;

    public WatchService(WatchHandler handler, RequestErrors errors, AccessControl access) {
        this.access = access;
        this.errors = errors;
        this.handler = handler;
    }

    /** Enables the {@code Watch} RPC, after the store has joined its cluster. */
    public void forwardWith(WatchProxy watchProxy) {
        this.proxy = watchProxy;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(
                        ServiceDescriptors.replacing(
                                FlareWatchGrpc.getServiceDescriptor(), WATCH, WATCH_REGION))
                .addMethod(WATCH, ServerCalls.asyncServerStreamingCall(this::forward))
                .addMethod(WATCH_REGION, ServerCalls.asyncServerStreamingCall(this::watchRegion))
                .build();
    }

    private void watchRegion(
            WatchRegionRequest request, StreamObserver<WatchRegionResponse> observer) {
        start(
                observer,
                REGION_RESET,
                sink -> handler.open(request, CallerIdentity.current(), sink));
    }

    private void forward(WatchRequest request, StreamObserver<WatchResponse> observer) {
        WatchProxy target = proxy;
        if (target == null) {
            observer.onError(GrpcStatuses.of(LockService.NOT_JOINED).asRuntimeException());
        } else {
            start(observer, RESET, sink -> target.open(request, CallerIdentity.current(), sink));
        }
    }

    private <R> void start(
            StreamObserver<R> observer, R reset, Function<WatchSink<R>, WatchStream> open) {
        var call = (ServerCallStreamObserver<R>) observer;
        call.setOnReadyThreshold(1); // ready means that nothing is unsent
        call.setOnCancelHandler(() -> {}); // without a handler, sending after a cancellation throws
        WatchStream stream =
                open.apply(new GrpcSink<>(call, reset, errors, access, CallerIdentity.current()));
        call.setOnReadyHandler(stream::onReady);
        call.setOnCancelHandler(stream::cancel);
    }

    private record GrpcSink<R>(
            ServerCallStreamObserver<R> call,
            R resetMarker,
            RequestErrors errors,
            AccessControl access,
            CallerIdentity sender)
            implements WatchSink<R> {
        @Override
        public boolean isReady() {
            return call.isReady();
        }

        @Override
        @SuppressWarnings("unchecked") // the copy has the type of the response
        public void send(R response) {
            if (response instanceof WatchRegionResponse region && region.hasRegionError()) {
                errors.reject(region.getRegionError());
                BoundaryMask mask = access.privilegesOrNone(sender).boundaryMask();
                call.onNext(
                        (R)
                                region.toBuilder()
                                        .setRegionError(mask.shrink(region.getRegionError()))
                                        .build());
            } else {
                call.onNext(response);
            }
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
            call.onNext(resetMarker);
        }
    }
}
