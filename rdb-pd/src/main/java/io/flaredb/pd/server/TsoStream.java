package io.flaredb.pd.server;

import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.function.Consumer;
import java.util.function.IntToLongFunction;

/**
 * Handles one client's stream of timestamp requests, responding to each immediately and in order.
 *
 * <p>The stream applies backpressure: it reads requests only as fast as the client reads responses,
 * and buffers at most {@value #IN_FLIGHT} responses beyond the transport's limit. An error closes
 * the stream.
 *
 * <p>The event loop delivers requests, but {@link #end} is called from another thread, so all
 * access to the response stream is synchronized.
 */
final class TsoStream implements StreamObserver<GetTsoRequest> {
    private static final int IN_FLIGHT = 32;

    private final long clusterId;
    private final IntToLongFunction oracle;
    private final ServerCallStreamObserver<GetTsoResponse> responses;
    private final Consumer<TsoStream> onEnd;
    private int withheldCredits; // flow-control credits to grant when the transport is ready again
    private boolean ended;

    TsoStream(
            long clusterId,
            IntToLongFunction oracle,
            ServerCallStreamObserver<GetTsoResponse> responses,
            Consumer<TsoStream> onEnd) {
        this.clusterId = clusterId;
        this.oracle = oracle;
        this.responses = responses;
        this.onEnd = onEnd;
        responses.disableAutoRequest();
        responses.setOnReadyHandler(this::grantWithheldCredits);
        responses.setOnCancelHandler(this::onClosed);
        // Also called when gRPC closes the call, as for a malformed message.
        responses.setOnCloseHandler(this::onClosed);
        responses.request(IN_FLIGHT);
    }

    @Override
    public synchronized void onNext(GetTsoRequest request) {
        if (ended) {
            return;
        }
        try {
            responses.onNext(allocate(clusterId, oracle, request));
        } catch (RuntimeException e) {
            finish();
            responses.onError(PdStatusMapper.of(e));
            return;
        }
        if (responses.isReady()) {
            responses.request(1);
        } else {
            withheldCredits++;
        }
    }

    @Override
    public synchronized void onError(Throwable t) {
        finish(); // The client has disconnected, so no response is sent.
    }

    @Override
    public synchronized void onCompleted() {
        if (!ended) {
            finish();
            responses.onCompleted();
        }
    }

    /**
     * Closes the stream from the server side. Requests that were already received have been served.
     */
    synchronized void end(Status status) {
        if (!ended) {
            finish();
            responses.onError(status.asRuntimeException());
        }
    }

    static GetTsoResponse allocate(
            long clusterId, IntToLongFunction oracle, GetTsoRequest request) {
        int count = request.getCount();
        if (count < 0) { // a uint32 above Integer.MAX_VALUE
            throw new IllegalArgumentException(
                    "count is %s; it must be between 1 and 262144"
                            .formatted(Integer.toUnsignedString(count)));
        }
        return GetTsoResponse.newBuilder()
                .setFirst(oracle.applyAsLong(count))
                .setCount(count)
                .setClusterId(clusterId)
                .build();
    }

    private synchronized void grantWithheldCredits() {
        if (!ended && withheldCredits > 0 && responses.isReady()) {
            int credits = withheldCredits;
            withheldCredits = 0;
            responses.request(credits);
        }
    }

    private synchronized void onClosed() {
        finish();
    }

    private void finish() {
        ended = true;
        onEnd.accept(this);
    }
}
