package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.ConnectionRejection;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A unary RPC that tracks whether its request may have been sent. */
public final class UnaryCall<R> implements StreamObserver<R> {
    /**
     * gRPC's retry pushback trailer (gRFC A6). A store sends it only for a request that it did not
     * accept.
     */
    private static final Metadata.Key<String> RETRY_PUSHBACK =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    /** The status of a call that the store rejected with a pushback. */
    public static final Status PUSHBACK =
            Status.RESOURCE_EXHAUSTED.withDescription("has no capacity for more requests");

    private final CompletableFuture<R> result = new CompletableFuture<>();
    private final ClientCall<?, R> call;
    private final SentTracer sentTracer;
    private @Nullable R response; // gRPC serializes the callbacks

    private UnaryCall(ClientCall<?, R> call, SentTracer sentTracer) {
        this.call = call;
        this.sentTracer = sentTracer;
    }

    /**
     * Starts a call.
     *
     * @param timeoutNanos the time after which the call fails with DEADLINE_EXCEEDED
     */
    public static <Q, R> UnaryCall<R> start(
            Channel channel, MethodDescriptor<Q, R> method, Q request, long timeoutNanos) {
        SentTracer sentTracer = new SentTracer();
        ClientCall<Q, R> call =
                channel.newCall(
                        method,
                        CallOptions.DEFAULT
                                .withDeadlineAfter(timeoutNanos, TimeUnit.NANOSECONDS)
                                .withStreamTracerFactory(sentTracer));
        UnaryCall<R> started = new UnaryCall<>(call, sentTracer);
        try {
            ClientCalls.asyncUnaryCall(call, request, started);
        } catch (RuntimeException e) {
            started.result.completeExceptionally(CallFailedException.whileStarting(e));
        }
        return started;
    }

    /** Returns the future of the response. It fails with a {@link CallFailedException}. */
    public CompletableFuture<R> result() {
        return result;
    }

    /**
     * Cancels the call if it is still waiting for a connection. If it is sent concurrently, its
     * failure reports that it may have been sent.
     *
     * @return true if the call may have been sent and was not cancelled
     */
    public boolean cancelUnlessSent() {
        if (sentTracer.maybeSent()) {
            return true;
        }
        call.cancel("no connection could be made", null);
        return false;
    }

    /** Cancels the call because its response is no longer needed. */
    public void cancel() {
        call.cancel("no longer needed", null);
    }

    @Override
    public void onNext(R response) {
        this.response = response;
    }

    @Override
    public void onError(Throwable error) {
        CallFailedException redirected = CallFailedException.ifRedirected(error);
        if (redirected != null) {
            result.completeExceptionally(redirected);
            return;
        }
        Metadata trailers = Status.trailersFromThrowable(error);
        boolean pushback = trailers != null && trailers.containsKey(RETRY_PUSHBACK);
        boolean maybeSent = sentTracer.maybeSent() && !ConnectionRejection.isIn(trailers);
        Status status = Status.fromThrowable(error);
        String lateSend =
                status.getCode() == Status.Code.DEADLINE_EXCEEDED
                        ? sentTracer.describeLateSend()
                        : null;
        result.completeExceptionally(
                pushback
                        ? new CallFailedException(PUSHBACK, false, describePushback(status))
                        : new CallFailedException(status, maybeSent, lateSend));
    }

    private static @Nullable String describePushback(Status status) {
        String state =
                status.getCode() == Status.Code.UNAVAILABLE ? "is unavailable: " : "is busy: ";
        return status.getDescription() == null ? null : state + status.getDescription();
    }

    @Override
    public void onCompleted() {
        R response = this.response;
        if (response == null) {
            onError(
                    Status.INTERNAL
                            .withDescription("the call completed without a response")
                            .asRuntimeException());
        } else {
            result.complete(response);
        }
    }
}
