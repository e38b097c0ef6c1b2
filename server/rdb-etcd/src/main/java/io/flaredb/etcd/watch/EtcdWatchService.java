package io.flaredb.etcd.watch;

import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.rpc.ServiceDescriptors;
import io.flaredb.server.rpc.StreamReset;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.ArrayDeque;
import java.util.Queue;

/** Serves etcd's {@code Watch} service. Thread-safe. */
public final class EtcdWatchService implements BindableService {
    /** A stream reads no further request while its queued ones have this size. */
    private static final int MAX_QUEUED_BYTES = 128 * 1024;

    private static final int REQUEST_OVERHEAD_BYTES = 512;

    /** A stream may always queue one request up to this size. */
    private static final int SMALL_REQUEST_BYTES = 1_024;

    private static final WatchResponse RESET = WatchResponse.newBuilder().build();

    private final EtcdWatchDispatcher dispatcher;
    private final MemoryBudget budget;

    public EtcdWatchService(EtcdWatchDispatcher dispatcher, MemoryBudget budget) {
        this.dispatcher = dispatcher;
        this.budget = budget;
    }

    @Override
    public ServerServiceDefinition bindService() {
        var method = StreamReset.resettable(WatchGrpc.getWatchMethod(), RESET);
        return ServerServiceDefinition.builder(
                        ServiceDescriptors.replacing(WatchGrpc.getServiceDescriptor(), method))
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
        Runnable close =
                () -> {
                    stream.close();
                    sink.releaseQueued();
                };
        call.setOnCancelHandler(close);
        call.setOnCloseHandler(close);
        call.disableAutoRequest();
        call.request(1);
        return new StreamObserver<>() {
            @Override
            public void onNext(WatchRequest request) {
                try {
                    sink.onRequestQueued(dispatcher.requestLimits().checkSize(request));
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

    private final class CallSink implements EtcdWatchSink {
        private final ServerCallStreamObserver<WatchResponse> call;
        private final MemoryBudget.Reservation memory =
                budget.newReservation(CallerIdentity.current().userName());

        // Guarded by this.
        private final Queue<Integer> reserved =
                new ArrayDeque<>(); // the sizes of the queued requests
        private int reservedBytes;
        private boolean hasUnreserved; // a last request that did not fit the budget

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
        public void sendEncoded(WatchResponse response) {
            send(response);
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
            if (enqueue(request.getSerializedSize())) {
                call.request(1);
            }
        }

        @Override
        public void onRequestHandled(WatchRequest request) {
            if (dequeue()) {
                call.request(1);
            }
        }

        /** Returns whether the stream may read a further request. */
        private synchronized boolean enqueue(int sizeBytes) {
            if (memory.tryAdd(memoryOf(sizeBytes))) {
                reserved.add(sizeBytes);
                reservedBytes += REQUEST_OVERHEAD_BYTES + sizeBytes;
            } else if (sizeBytes <= SMALL_REQUEST_BYTES) {
                hasUnreserved = true;
            } else {
                throw EtcdException.limitExceeded(
                        "the queued watch requests exceed %d bytes, or three quarters of that for one user; retry later"
                                .formatted(budget.maxBytes()));
            }
            return !isPaused();
        }

        /** Returns whether the stream resumes reading. */
        private synchronized boolean dequeue() {
            boolean wasPaused = isPaused();
            Integer sizeBytes = reserved.poll();
            if (sizeBytes == null) {
                hasUnreserved = false;
            } else {
                reservedBytes -= REQUEST_OVERHEAD_BYTES + sizeBytes;
                memory.release(memoryOf(sizeBytes));
            }
            return wasPaused && !isPaused();
        }

        synchronized void releaseQueued() {
            while (!reserved.isEmpty()) {
                dequeue();
            }
        }

        /** The largest request must fit into any heap. */
        private long memoryOf(int sizeBytes) {
            return Math.min(sizeBytes + MemoryBudget.REQUEST_OVERHEAD_BYTES, budget.maxUserBytes());
        }

        private boolean isPaused() {
            return hasUnreserved || reservedBytes >= MAX_QUEUED_BYTES;
        }
    }
}
