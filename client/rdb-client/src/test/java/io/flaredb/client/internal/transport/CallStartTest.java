package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ForwardingClientCall;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** gRPC throws from a starting call if a route change shuts its channel down at the same time. */
class CallStartTest {
    private final Channel closing =
            new Channel() {
                @Override
                public <Q, R> ClientCall<Q, R> newCall(
                        MethodDescriptor<Q, R> method, CallOptions options) {
                    return new ForwardingClientCall<>() {
                        @Override
                        protected ClientCall<Q, R> delegate() {
                            throw new IllegalStateException("call was cancelled");
                        }

                        @Override
                        public void cancel(@Nullable String message, @Nullable Throwable cause) {}
                    };
                }

                @Override
                public String authority() {
                    return "store";
                }
            };

    @Test
    void unaryCallCanBeRetried() {
        assertRetryable(
                UnaryCall.start(
                                closing,
                                FlareKvGrpc.getRawPutMethod(),
                                RawPutRequest.getDefaultInstance(),
                                1)
                        .result());
    }

    @Test
    void streamCanBeReopened() {
        assertRetryable(
                StreamingCall.start(
                                closing,
                                FlareWatchGrpc.getWatchRegionMethod(),
                                WatchRegionRequest.getDefaultInstance())
                        .next());
    }

    private static void assertRetryable(CompletableFuture<?> response) {
        assertThat(response).isCompletedExceptionally();
        CallFailedException failed = (CallFailedException) Futures.failureOf(response);
        assertThat(failed.maybeSent()).isTrue();
        assertThat(ErrorClassifier.ofRead("store", failed)).isInstanceOf(RetryableException.class);
    }
}
