package io.flaredb.client.transport;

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

/** One request, one answer, and the knowledge whether the request may have left this process. */
public final class UnaryCall<A> implements StreamObserver<A> {
    /**
     * gRPC's word for "come again later" (gRFC A6). A store says so only of what it did not take
     * in.
     */
    private static final Metadata.Key<String> COME_AGAIN =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    /** How a call ends that the store has said that of. */
    public static final Status PUT_BACK =
            Status.RESOURCE_EXHAUSTED.withDescription("has no room for more large requests");

    private final CompletableFuture<A> result = new CompletableFuture<>();
    private final ClientCall<?, A> call;
    private final SentTracer sendWatch;
    private @Nullable A answer; // gRPC calls one method after the other

    private UnaryCall(ClientCall<?, A> call, SentTracer sendWatch) {
        this.call = call;
        this.sendWatch = sendWatch;
    }

    /**
     * Starts a call.
     *
     * @param timeoutNanos the time after which the call fails with DEADLINE_EXCEEDED
     */
    public static <Q, A> UnaryCall<A> start(
            Channel channel, MethodDescriptor<Q, A> method, Q request, long timeoutNanos) {
        SentTracer sendWatch = new SentTracer();
        ClientCall<Q, A> call =
                channel.newCall(
                        method,
                        CallOptions.DEFAULT
                                .withDeadlineAfter(timeoutNanos, TimeUnit.NANOSECONDS)
                                .withStreamTracerFactory(sendWatch));
        UnaryCall<A> started = new UnaryCall<>(call, sendWatch);
        ClientCalls.asyncUnaryCall(call, request, started);
        return started;
    }

    /** Fails with a {@link CallFailedException}. */
    public CompletableFuture<A> result() {
        return result;
    }

    /**
     * Ends the call if it still waits for a connection. Should it be sent this very moment, its
     * failure says so.
     *
     * @return whether it may have been sent, and goes on
     */
    public boolean cancelUnlessSent() {
        if (sendWatch.maybeSent()) {
            return true;
        }
        call.cancel("no connection could be made", null);
        return false;
    }

    /** Nobody waits for the answer any more. */
    public void cancel() {
        call.cancel("no longer needed", null);
    }

    @Override
    public void onNext(A answer) {
        this.answer = answer;
    }

    @Override
    public void onError(Throwable error) {
        Metadata trailers = Status.trailersFromThrowable(error);
        boolean putBack = trailers != null && trailers.containsKey(COME_AGAIN);
        result.completeExceptionally(
                putBack
                        ? new CallFailedException(PUT_BACK, false)
                        : new CallFailedException(
                                Status.fromThrowable(error), sendWatch.maybeSent()));
    }

    @Override
    public void onCompleted() {
        A answer = this.answer;
        if (answer == null) {
            onError(Status.INTERNAL.withDescription("no answer").asRuntimeException());
        } else {
            result.complete(answer);
        }
    }
}
