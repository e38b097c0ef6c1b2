package io.flaredb.client.internal.transport;

import io.flaredb.client.internal.spi.ResponseQueue;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;

/**
 * A server-streaming RPC without a deadline whose responses are requested one at a time. Flow
 * control stops the server while no response is requested. Thread-safe.
 */
public final class StreamingCall<R> {
    private static final Status ENDED = Status.UNAVAILABLE.withDescription("the stream has ended");

    private final ResponseQueue<R> responses = new ResponseQueue<>();
    private final ClientCall<?, R> call;
    private final SentTracer sentTracer;
    private volatile long requestedNanos;

    private StreamingCall(ClientCall<?, R> call, SentTracer sentTracer) {
        this.call = call;
        this.sentTracer = sentTracer;
    }

    public static <Q, R> StreamingCall<R> start(
            Channel channel, MethodDescriptor<Q, R> method, Q request) {
        SentTracer sentTracer = new SentTracer();
        ClientCall<Q, R> call =
                channel.newCall(method, CallOptions.DEFAULT.withStreamTracerFactory(sentTracer));
        StreamingCall<R> started = new StreamingCall<>(call, sentTracer);
        try {
            call.start(started.new Listener(), new Metadata());
            call.sendMessage(request);
            call.halfClose();
        } catch (RuntimeException e) {
            started.responses.fail(CallFailedException.whileStarting(e));
        }
        return started;
    }

    /**
     * Requests the next response. The previous future must be complete. The future fails with a
     * {@link CallFailedException}, also if the server ends the stream normally.
     */
    public CompletableFuture<R> next() {
        requestedNanos = System.nanoTime();
        CompletableFuture<R> next = responses.next();
        if (!next.isCompletedExceptionally()) { // the call may not have started
            call.request(1);
        }
        return next;
    }

    /** Returns how long the requested response has been outstanding, or 0 if there is none. */
    public long waitingNanos() {
        return responses.hasWaitingReader() ? System.nanoTime() - requestedNanos : 0;
    }

    /** Cancels the call, and fails the outstanding and later futures with the status. */
    public void cancel(Status status) {
        responses.fail(new CallFailedException(status, sentTracer.maybeSent()));
        synchronized (this) {
            call.cancel("no longer needed", null);
        }
    }

    private final class Listener extends ClientCall.Listener<R> {
        @Override
        public void onMessage(R response) {
            responses.add(response);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            responses.fail(
                    new CallFailedException(
                            status.isOk() ? ENDED : status, sentTracer.maybeSent()));
        }
    }
}
