package io.flaredb.client.internal.pd;

import com.google.common.util.concurrent.MoreExecutors;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.SentTracer;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/** One bidirectional gRPC stream for timestamp requests. Thread-safe; no method blocks. */
final class TimestampCall implements StreamObserver<GetTsoResponse> {
    private final String address;
    private final Channel channel;
    private final Listener listener;
    private final SentTracer sentTracer = new SentTracer();

    /**
     * Owns the following fields. A gRPC call is not thread-safe: cancelling it while another thread
     * starts it can throw. A lock would make the timer wait for that thread.
     */
    private final Executor serial = MoreExecutors.newSequentialExecutor(Runnable::run);

    private @Nullable ClientCall<GetTsoRequest, GetTsoResponse> call;
    private boolean cancelled;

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
        serial.execute(() -> {
            if (!cancelled) {
                write(GetTsoRequest.newBuilder().setCount(count).build());
            }
        });
    }

    private void write(GetTsoRequest request) {
        try {
            if (call == null) {
                call =
                        channel.newCall(
                                PlacementDriverGrpc.getStreamTsoMethod(),
                                CallOptions.DEFAULT.withStreamTracerFactory(sentTracer));
                ClientCalls.asyncBidiStreamingCall(call, this);
            }
            call.sendMessage(request);
        } catch (RuntimeException e) {
            onError(e);
        }
    }

    String address() {
        return address;
    }

    SentTracer sentTracer() {
        return sentTracer;
    }

    /** Cancels the stream, after any concurrent {@link #send}. Later requests are discarded. */
    void cancel() {
        serial.execute(() -> {
            cancelled = true;
            if (call != null) {
                call.cancel("no longer needed", null);
            }
        });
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
