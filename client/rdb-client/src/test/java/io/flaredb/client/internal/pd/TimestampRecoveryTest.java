package io.flaredb.client.internal.pd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.TestPools;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.Context;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Every timestamp call ends at its deadline, and a failed call does not affect later ones. */
@Timeout(120)
class TimestampRecoveryTest extends SingleStoreFixture {
    private static final Duration WAIT = LONG_TIMEOUT.timeout();

    private final Timer timer = new Timer("test-timer");
    private final ChannelPool channels = TestPools.plaintext();

    /** Expires when the test says so, and not when the machine is slow. */
    private final AtomicBoolean expired = new AtomicBoolean();

    private final Deadline deadline = Deadline.after(Duration.ofDays(1), expired::get);

    @AfterEach
    void closeTransport() {
        channels.close();
        timer.close();
    }

    /** gRPC throws from {@code cancel} if another thread is at a certain point of {@code start}. */
    @Test
    void recoversIfCallExpiresWhileItsStreamIsStarting() {
        CompletableFuture<Void> resume = new CompletableFuture<>();
        CompletableFuture<Boolean> cancelledDuringStart = new CompletableFuture<>();
        Runnable onStart =
                () -> {
                    expired.set(true);
                    resume.join();
                };
        Runnable onCancel =
                () -> {
                    boolean isStarting = !resume.isDone();
                    cancelledDuringStart.complete(isStarting);
                    if (isStarting) {
                        throw new IllegalStateException("the stream has no listener yet");
                    }
                };
        try (TimestampStream stream = stream(new FirstCallHooks(onStart, onCancel))) {
            CompletableFuture<TimestampRange> first =
                    CompletableFuture.supplyAsync(
                                    () -> stream.next(1, deadline),
                                    task -> new Thread(task).start())
                            .thenCompose(call -> call);
            await().atMost(WAIT).untilTrue(expired);

            assertServes(stream);

            resume.complete(null);
            assertTimesOut(first);
            assertThat(cancelledDuringStart).succeedsWithin(WAIT).isEqualTo(false);
        } finally {
            resume.complete(null);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void recoversIfCancellingTheStreamThrows(boolean isError) {
        placement.timestamps = request -> null;
        Runnable onCancel =
                () -> {
                    if (isError) {
                        throw new OutOfMemoryError("thrown by this test");
                    }
                    throw new IllegalStateException("thrown by this test");
                };
        try (TimestampStream stream = stream(new FirstCallHooks(() -> {}, onCancel))) {
            CompletableFuture<TimestampRange> first = stream.next(1, deadline);
            expired.set(true);

            assertTimesOut(first);

            placement.timestamps = placement::allocate;
            assertServes(stream);
        }
    }

    /** Transactions and health checks request a timestamp with a part of their timeout. */
    @Test
    void failsCallThatWaitsBehindALaterDeadline() {
        placement.timestamps = request -> null;
        try (TimestampStream stream = stream()) {
            stream.next(1, deadline);
            CompletableFuture<TimestampRange> late = stream.next(1, deadline);

            assertTimesOut(stream.next(1, Deadline.after(Duration.ofMillis(50))));
            assertThat(late).isNotDone();
        }
    }

    /** A search whose request was lost blocks all timestamps until its timeout. */
    @Test
    void limitsTheLeaderSearchAfterManyTimeouts() {
        Duration timeout = Duration.ofSeconds(2);
        List<Long> searchMillis = new CopyOnWriteArrayList<>();
        placement.timestamps = request -> null;
        try (TimestampStream stream = stream()) {
            placement.hangs =
                    () -> {
                        searchMillis.add(
                                Context.current()
                                        .getDeadline()
                                        .timeRemaining(TimeUnit.MILLISECONDS));
                        return false;
                    };
            while (placement.timestampCounts.size() < 6) {
                int before = placement.timestampCounts.size();
                assertTimesOut(
                        stream.next(
                                1,
                                Deadline.after(
                                        timeout, () -> placement.timestampCounts.size() > before)));
            }
        }

        assertThat(searchMillis).isNotEmpty().allMatch(millis -> millis <= timeout.toMillis());
    }

    private static void assertServes(TimestampStream stream) {
        assertThat(stream.next(1, Deadline.after(WAIT))).succeedsWithin(WAIT);
    }

    private static void assertTimesOut(CompletableFuture<?> call) {
        assertThat(call)
                .failsWithin(WAIT)
                .withThrowableThat()
                .withCauseInstanceOf(UnavailableException.class);
    }

    /** The leader is already known, so the first caller starts the gRPC call on its own thread. */
    private TimestampStream stream(ClientInterceptor... interceptors) {
        HostAndPort address = HostAndPort.parseReachable(placementServer.address());
        var connection = new PdConnection(List.of(address), channels, timer);
        PlacementClient client = new PlacementClient(connection, new RetryLoop(timer));
        client.callWithRetry(Deadline.after(WAIT), WAIT, attempt -> client.route(KEY, attempt))
                .join();
        return new TimestampStream(connection, timer, List.of(interceptors));
    }

    private static final class FirstCallHooks implements ClientInterceptor {
        private final AtomicBoolean isFirst = new AtomicBoolean(true);
        private final Runnable onStart;
        private final Runnable onCancel;

        FirstCallHooks(Runnable onStart, Runnable onCancel) {
            this.onStart = onStart;
            this.onCancel = onCancel;
        }

        @Override
        public <Q, R> ClientCall<Q, R> interceptCall(
                MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
            ClientCall<Q, R> call = next.newCall(method, options);
            if (!isFirst.getAndSet(false)) {
                return call;
            }
            return new SimpleForwardingClientCall<>(call) {
                @Override
                public void start(Listener<R> listener, Metadata headers) {
                    onStart.run();
                    super.start(listener, headers);
                }

                @Override
                public void cancel(@Nullable String message, @Nullable Throwable cause) {
                    onCancel.run();
                    super.cancel(message, cause);
                }
            };
        }
    }
}
