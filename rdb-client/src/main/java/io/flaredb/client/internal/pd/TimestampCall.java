package io.flaredb.client.internal.pd;

import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.SentTracer;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ClientResponseObserver;
import org.jspecify.annotations.Nullable;

/**
 * One bidirectional gRPC stream for timestamp requests.
 *
 * <p>Calls to {@link #send} must not be concurrent. Any thread may call {@link #cancel}.
 */
final class TimestampCall implements ClientResponseObserver<GetTsoRequest, GetTsoResponse> {
    private final String address;
    private final Channel channel;
    private final Listener listener;
    private final SentTracer sentTracer = new SentTracer();
    private volatile @Nullable ClientCallStreamObserver<GetTsoRequest> requests;
    private volatile boolean cancelled;

    /** Receives the events of a stream sequentially, on gRPC threads. */
    interface Listener {
        void onResponse(TimestampCall call, GetTsoResponse response);

        /** The stream has closed. May be called more than once. */
        void onClosed(TimestampCall call, CallFailedException failure);
    }

    TimestampCall(String address, Channel channel, Listener listener) {
        this.address = address;
        this.channel = channel;
        this.listener = listener;
    }

    /** Sends a request. The first request opens the stream. */
    void send(int count) {
        try {
            ClientCallStreamObserver<GetTsoRequest> out = requests;
            if (out == null) {
                CallOptions options = CallOptions.DEFAULT.withStreamTracerFactory(sentTracer);
                out =
                        (ClientCallStreamObserver<GetTsoRequest>)
                                ClientCalls.asyncBidiStreamingCall(
                                        channel.newCall(
                                                PlacementDriverGrpc.getStreamTsoMethod(), options),
                                        this);
            }
            out.onNext(GetTsoRequest.newBuilder().setCount(count).build());
        } catch (RuntimeException e) { // cancelled concurrently
            onError(e);
        }
        if (cancelled) { // cancelled before the stream existed
            cancel();
        }
    }

    String address() {
        return address;
    }

    SentTracer sentTracer() {
        return sentTracer;
    }

    void cancel() {
        cancelled = true;
        ClientCallStreamObserver<GetTsoRequest> out = requests;
        if (out != null) {
            out.cancel("no longer needed", null);
        }
    }

    @Override
    public void beforeStart(ClientCallStreamObserver<GetTsoRequest> out) {
        requests = out;
    }

    @Override
    public void onNext(GetTsoResponse response) {
        listener.onResponse(this, response);
    }

    @Override
    public void onError(Throwable error) {
        CallFailedException redirected = CallFailedException.ifRedirected(error);
        listener.onClosed(
                this,
                redirected != null
                        ? redirected
                        : new CallFailedException(
                                Status.fromThrowable(error), sentTracer.maybeSent()));
    }

    @Override
    public void onCompleted() {
        onError(Status.UNAVAILABLE.withDescription("stream ended").asRuntimeException());
    }
}
