package io.flaredb.rpc.address;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.rpc.RpcChannel;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * A unary call on its own connection. It shows what is at an address now, without the effects of an
 * old connection or a reconnect backoff. Thread-safe.
 *
 * @param <R> the response type
 */
public final class OneShotCall<R> {
    static final String NO_RESPONSE = "no response";

    private final HostAndPort address;
    private final CompletableFuture<R> response = new CompletableFuture<>();

    private OneShotCall(HostAndPort address) {
        this.address = address;
    }

    /** Starts a call. The connection closes when the call completes. */
    public static <Q, R> OneShotCall<R> start(
            HostAndPort address,
            ChannelCredentials credentials,
            MethodDescriptor<Q, R> method,
            Q request,
            Duration timeout,
            ClientInterceptor... interceptors) {
        OneShotCall<R> call = new OneShotCall<>(address);
        ManagedChannel channel =
                RpcChannel.to(address, credentials).intercept(interceptors).build();
        ClientCalls.asyncUnaryCall(
                channel.newCall(method, CallOptions.DEFAULT.withDeadlineAfter(timeout)),
                request,
                new StreamObserver<>() {
                    @Override
                    public void onNext(R value) {
                        call.response.complete(value);
                    }

                    @Override
                    public void onError(Throwable failure) {
                        call.response.completeExceptionally(failure);
                        channel.shutdownNow();
                    }

                    @Override
                    public void onCompleted() {
                        channel.shutdown();
                    }
                });
        return call;
    }

    public HostAndPort address() {
        return address;
    }

    /** Returns a future that completes with the response, or fails with a gRPC status. */
    public CompletableFuture<R> future() {
        return response;
    }

    /**
     * Waits for the call to complete.
     *
     * @return the response, or null if the call failed
     * @throws CancellationException if the thread is interrupted. The interrupt flag is cleared.
     */
    public @Nullable R await() {
        try {
            return response.get();
        } catch (ExecutionException e) {
            return null;
        } catch (InterruptedException e) {
            throw new CancellationException("interrupted while waiting for " + address);
        }
    }

    /** Waits like {@link #await}, and returns the status of the call. */
    public Status status() {
        return await() != null ? Status.OK : Status.fromThrowable(response.exceptionNow());
    }

    /** Waits like {@link #await}, and describes the failure in a few words. */
    public String describeFailure() {
        Status status = status();
        String reason = ConnectFailures.describe(status);
        if (reason != null) {
            return reason;
        }
        return status.getCode() == Status.Code.DEADLINE_EXCEEDED
                ? NO_RESPONSE
                : status.getCode() + " " + status.getDescription();
    }
}
