package io.flaredb.pd.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.connect.PdRedirect;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class TsoStreamTest {
    private final FakeCall call = new FakeCall();
    private final List<TsoStream> endedStreams = new ArrayList<>();
    private long next = 100;
    private final TsoStream.Allocator allocator =
            count -> {
                if (count < 1) {
                    throw new IllegalArgumentException("count is " + count);
                }
                next += count;
                return timestamps(next - count, count);
            };
    private CompletableFuture<TsoStream.Allocator> confirmation =
            CompletableFuture.completedFuture(allocator);
    private final TsoStream stream = new TsoStream(() -> confirmation, call, endedStreams::add);

    private static GetTsoResponse timestamps(long first, int count) {
        return GetTsoResponse.newBuilder().setFirst(first).setCount(count).setClusterId(7).build();
    }

    private void send(int count) {
        stream.onNext(GetTsoRequest.newBuilder().setCount(count).build());
    }

    @Test
    void respondsInOrderAndGrantsOneCreditPerRequest() {
        assertThat(call.requested).isEqualTo(32);
        send(5);
        send(1);
        assertThat(call.responses).containsExactly(timestamps(100, 5), timestamps(105, 1));
        assertThat(call.requested).isEqualTo(34);
    }

    @Test
    void withholdsCreditsWhileClientIsNotReading() {
        call.ready = false;
        for (int i = 0; i < 32; i++) {
            send(1);
        }
        assertThat(call.requested).isEqualTo(32);
        assertThat(call.responses).hasSize(32);
        call.ready = true;
        call.onReady.run();
        assertThat(call.requested).isEqualTo(64);
        call.onReady.run();
        assertThat(call.requested).isEqualTo(64);
    }

    @Test
    void respondsInOrderAfterConfirmationAndThenCompletes() {
        CompletableFuture<TsoStream.Allocator> first = new CompletableFuture<>();
        confirmation = first;
        send(5);
        confirmation = CompletableFuture.completedFuture(allocator);
        send(1);
        stream.onCompleted();
        assertThat(call.responses).isEmpty();
        assertThat(call.requested).isEqualTo(32);
        assertThat(call.completed).isFalse();

        first.complete(allocator);

        assertThat(call.responses).containsExactly(timestamps(100, 5), timestamps(105, 1));
        assertThat(call.completed).isTrue();
    }

    @Test
    void redirectsWhenConfirmationFails() {
        confirmation = new CompletableFuture<>();
        send(1);
        confirmation.completeExceptionally(new PlacementDriverException.NotLeader("a:1", "no"));

        assertThat(call.responses).isEmpty();
        assertThat(call.error)
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e -> assertThat(PdRedirect.leaderIn(e.getTrailers())).isEqualTo("a:1"));
    }

    @Test
    void errorClosesStream() {
        send(-1);
        send(1);
        assertThat(call.status().getCode()).isEqualTo(Status.Code.INVALID_ARGUMENT);
        assertThat(call.status().getDescription()).isEqualTo("count is -1");
        assertThat(call.responses).isEmpty();
        assertThat(endedStreams).containsExactly(stream);
    }

    @Test
    void ignoresEventsAfterClose() {
        stream.end(Status.UNAVAILABLE);
        send(1);
        stream.onCompleted();
        stream.end(Status.INTERNAL);
        assertThat(call.responses).isEmpty();
        assertThat(call.status().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        assertThat(call.completed).isFalse();
        assertThat(endedStreams).containsExactly(stream);
    }

    @Test
    void deregistersStreamWhenClientCancels() {
        call.onCancel.run();
        send(1);
        assertThat(call.responses).isEmpty();
        assertThat(endedStreams).containsExactly(stream);
    }

    @Test
    void deregistersStreamWhenGrpcClosesIt() {
        call.onClose.run();
        assertThat(endedStreams).containsExactly(stream);
    }

    /** A fake server call that lets the test act as the client. */
    private static final class FakeCall extends ServerCallStreamObserver<GetTsoResponse> {
        final List<GetTsoResponse> responses = new ArrayList<>();
        boolean ready = true;
        boolean completed;
        int requested;
        @Nullable Throwable error;
        Runnable onReady = () -> {};
        Runnable onCancel = () -> {};
        Runnable onClose = () -> {};

        Status status() {
            return error == null ? Status.OK : Status.fromThrowable(error);
        }

        @Override
        public void onNext(GetTsoResponse response) {
            responses.add(response);
        }

        @Override
        public void onError(Throwable t) {
            assertThat(error).isNull();
            error = t;
        }

        @Override
        public void onCompleted() {
            completed = true;
        }

        @Override
        public boolean isReady() {
            return ready;
        }

        @Override
        public void request(int count) {
            requested += count;
        }

        @Override
        public void setOnReadyHandler(Runnable handler) {
            onReady = handler;
        }

        @Override
        public void setOnCancelHandler(Runnable handler) {
            onCancel = handler;
        }

        @Override
        public void setOnCloseHandler(Runnable handler) {
            onClose = handler;
        }

        @Override
        public boolean isCancelled() {
            return false;
        }

        @Override
        public void disableAutoRequest() {}

        @Override
        @SuppressWarnings("deprecation")
        public void disableAutoInboundFlowControl() {}

        @Override
        public void setCompression(String compression) {}

        @Override
        public void setMessageCompression(boolean enable) {}
    }
}
