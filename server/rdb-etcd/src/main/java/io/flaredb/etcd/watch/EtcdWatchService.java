package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.service.CallBinder;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.rpc.StreamReset;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.atomic.AtomicInteger;

/** Serves etcd's {@code Watch} service. Thread-safe. */
public final class EtcdWatchService implements BindableService {
    /** A stream reads no further request while its queued ones have this size. */
    private static final int MAX_QUEUED_BYTES = 128 * 1024;

    private static final int REQUEST_OVERHEAD_BYTES = 512;

    private static final WatchResponse RESET = WatchResponse.newBuilder().build();

    private final EtcdWatchDispatcher dispatcher;

    public EtcdWatchService(EtcdWatchDispatcher dispatcher) {
        this.dispatcher = dispatcher;
    }

    @Override
    public ServerServiceDefinition bindService() {
        var method = StreamReset.resettable(WatchGrpc.getWatchMethod(), RESET);
        return ServerServiceDefinition.builder(
                        ServiceDescriptor.newBuilder(WatchGrpc.SERVICE_NAME)
                                .setSchemaDescriptor(
                                        WatchGrpc.getServiceDescriptor().getSchemaDescriptor())
                                .addMethod(method)
                                .build())
                .addMethod(
                        method,
                        ServerCalls.asyncBidiStreamingCall(observer ->
                                start((ServerCallStreamObserver<WatchResponse>) observer)))
                .build();
    }

    private StreamObserver<WatchRequest> start(ServerCallStreamObserver<WatchResponse> call) {
        CallSink sink = new CallSink(call);
        EtcdWatchStream stream = dispatcher.open(CallerIdentity.current(), sink);
        call.setOnReadyThreshold(1); // ready means that nothing is unsent
        call.setOnReadyHandler(stream::onReady);
        call.setOnCancelHandler(stream::close);
        call.setOnCloseHandler(stream::close);
        call.disableAutoRequest();
        call.request(1);
        return new StreamObserver<>() {
            @Override
            public void onNext(WatchRequest request) {
                try {
                    sink.onRequestQueued(CallBinder.checkSize(request));
                    stream.onRequest(request);
                } catch (EtcdException e) {
                    stream.fail(e.getStatus());
                }
            }

            @Override
            public void onError(Throwable error) {
                stream.close();
            }

            @Override
            public void onCompleted() {
                // As in etcd, the watchers outlive the client's half-close.
            }
        };
    }

    private static final class CallSink implements EtcdWatchSink {
        private final ServerCallStreamObserver<WatchResponse> call;
        private final AtomicInteger queuedBytes = new AtomicInteger();

        CallSink(ServerCallStreamObserver<WatchResponse> call) {
            this.call = call;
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
        public void fail(Status status) {
            call.onError(status.asRuntimeException());
        }

        @Override
        public void reset() {
            call.onNext(RESET);
            fail(
                    Status.UNAVAILABLE.withDescription(
                            "flaredb: the client has stopped reading its watch responses"));
        }

        void onRequestQueued(WatchRequest request) {
            if (queuedBytes.addAndGet(memoryOf(request)) < MAX_QUEUED_BYTES) {
                call.request(1);
            }
        }

        @Override
        public void onRequestHandled(WatchRequest request) {
            int before = queuedBytes.getAndAdd(-memoryOf(request));
            if (before >= MAX_QUEUED_BYTES && before - memoryOf(request) < MAX_QUEUED_BYTES) {
                call.request(1);
            }
        }

        private static int memoryOf(WatchRequest request) {
            return REQUEST_OVERHEAD_BYTES + request.getSerializedSize();
        }
    }
}
