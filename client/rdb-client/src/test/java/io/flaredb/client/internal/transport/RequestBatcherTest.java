package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RequestId;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.channel.DefaultEventLoop;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests request batching over a real socket. */
@Timeout(60)
class RequestBatcherTest {
    private static final long LONG_NANOS = TimeUnit.SECONDS.toNanos(60);
    private static final long SHORT_NANOS = SingleStoreFixture.SHORT_TIMEOUT.timeout().toNanos();

    private final ScriptedStore store = new ScriptedStore();
    private final ChannelPool channels = TestPools.plaintext();
    private ScriptedServer server;
    private long sequence;
    private RequestBatcher batcher;

    @BeforeEach
    void start() {
        server = ScriptedServer.start(store);
        batcher = channels.batcher(HostAndPort.parseReachable(server.address()));
    }

    @AfterEach
    void stop() {
        channels.close();
        server.close();
    }

    private CompletableFuture<RawPutResponse> put(String key, long timeoutNanos) {
        var batching = Objects.requireNonNull(KvMethod.RAW_PUT.batching());
        RawPutRequest request =
                RawPutRequest.newBuilder()
                        .setRequestId(RequestId.newBuilder().setSequence(++sequence))
                        .setKey(ByteString.copyFromUtf8(key))
                        .build();
        return batcher.send(batching, request, 1, timeoutNanos, timeoutNanos, () -> {});
    }

    private CompletableFuture<RawGetResponse> get(String key) {
        var batching = Objects.requireNonNull(KvMethod.RAW_GET.batching());
        RawGetRequest request =
                RawGetRequest.newBuilder().setKey(ByteString.copyFromUtf8(key)).build();
        return batcher.send(batching, request, 1, LONG_NANOS, LONG_NANOS, () -> {});
    }

    /** Sends requests while the event loop is blocked in a dependent stage. */
    private List<CompletableFuture<RawPutResponse>> queuePuts(int count) throws Exception {
        CountDownLatch busy = new CountDownLatch(1);
        CountDownLatch go = new CountDownLatch(1);
        CompletableFuture<Void> first;
        synchronized (store) { // delays the response until the stage is attached
            first =
                    get("first")
                            .thenAccept(response -> {
                                busy.countDown();
                                waitFor(go);
                            });
        }
        busy.await();
        List<CompletableFuture<RawPutResponse>> puts = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            puts.add(put("k" + i, LONG_NANOS));
        }
        go.countDown();
        first.join();
        return puts;
    }

    private static void waitFor(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void batchesQueuedRequests() throws Exception {
        queuePuts(16).forEach(CompletableFuture::join);

        assertThat(store.messageSizes).containsExactly(1, 16);
        assertThat(store.raw).hasSize(16);
        assertThat(store.streams).hasValue(1);
    }

    @Test
    void limitsBatchToHalfOfOutstandingRequests() throws Exception {
        queuePuts(60).forEach(CompletableFuture::join);

        assertThat(store.messageSizes).containsExactly(1, 30, 30);
    }

    @Test
    void limitsRequestsPerMessage() throws Exception {
        queuePuts(150).forEach(CompletableFuture::join);

        assertThat(store.messageSizes).containsExactly(1, 64, 64, 22);
    }

    @Test
    void sendsSingleRequestImmediately() {
        put("a", LONG_NANOS).join();
        put("b", LONG_NANOS).join();

        assertThat(store.messageSizes).containsExactly(1, 1);
    }

    @Test
    void failureOfOneRequestDoesNotAffectOthers() throws Exception {
        store.then(
                new Step.Respond(),
                new Step.Respond(),
                new Step.Fail(Status.INVALID_ARGUMENT.withDescription("odd")),
                new Step.Respond());

        var puts = queuePuts(3);

        puts.get(0).join();
        puts.get(2).join();
        CallFailedException failed = failure(puts.get(1));
        assertThat(failed.status().getCode()).isEqualTo(Status.Code.INVALID_ARGUMENT);
        assertThat(failed.status().getDescription()).isEqualTo("odd");
        assertThat(store.streams).hasValue(1);
    }

    @Test
    void acceptsResponsesOutOfOrder() throws Exception {
        store.then(new Step.Respond(), new Step.ApplyAndHang(), new Step.Respond());

        var puts = queuePuts(2);

        puts.get(1).join();
        assertThat(puts.get(0)).isNotDone();
    }

    @Test
    void opensNewStreamAfterRequestTimesOut() {
        get("a").join(); // opens the stream
        store.then(new Step.ApplyAndHang());

        CallFailedException failed = failure(put("a", SHORT_NANOS));
        put("b", LONG_NANOS).join();

        assertThat(failed.status().getCode()).isEqualTo(Status.Code.DEADLINE_EXCEEDED);
        assertThat(failed.maybeSent()).isTrue();
        assertThat(store.streams).hasValue(2);
        // The first stream is closed because it has no pending requests.
        await().atMost(Duration.ofSeconds(30)).until(() -> store.endedStreams.get() == 1);
    }

    @Test
    void keepsOldStreamForItsInFlightRequests() throws Exception {
        store.then(new Step.ApplyAndHang(), new Step.ApplyAndHang());
        var longRunning = put("a", LONG_NANOS);
        await().until(() -> store.calls() == 1);

        failure(put("b", SHORT_NANOS));
        put("c", LONG_NANOS).join();

        assertThat(longRunning).isNotDone();
        assertThat(store.endedStreams).hasValue(0);
    }

    @Test
    void failsInFlightRequestsWhenStreamFails() {
        store.hangFromNowOn();
        var put = put("a", LONG_NANOS);
        await().until(() -> store.calls() == 1);

        server.stop();

        CallFailedException failed = failure(put);
        assertThat(failed.status().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        assertThat(failed.maybeSent()).isTrue();
    }

    @Test
    void reportsUnsentWhenStoreIsUnreachable() {
        server.stop();

        assertThat(failure(put("a", LONG_NANOS)).maybeSent()).isFalse();
        assertThat(store.calls()).isZero();
    }

    @Test
    void opensNewStreamAfterStoreRestarts() {
        put("a", LONG_NANOS).join();
        server.stop();
        failure(put("b", LONG_NANOS));

        server.restart();
        channels.retryConnecting(HostAndPort.parseReachable(server.address()));
        await().ignoreExceptions().until(() -> put("c", LONG_NANOS).join() != null);
    }

    @Test
    void failsRequestAfterClose() {
        channels.close();

        assertThat(failure(put("a", LONG_NANOS)).maybeSent()).isFalse();
    }

    @Test
    void failsRequestDuringEventLoopShutdown() {
        DefaultEventLoop loop = new DefaultEventLoop();
        ManagedChannel channel = channels.channel(HostAndPort.parseReachable(server.address()));
        channel.shutdownNow();
        batcher =
                new RequestBatcher(
                        loop,
                        channel,
                        channels.liveness(HostAndPort.parseReachable(server.address())),
                        status -> status);
        CountDownLatch go = new CountDownLatch(1);
        loop.execute(() -> waitFor(go));
        CompletableFuture<CompletableFuture<?>> sent = new CompletableFuture<>();
        loop.addShutdownHook(() -> sent.complete(put("a", LONG_NANOS)));
        loop.shutdownGracefully(0, 1, TimeUnit.SECONDS);

        go.countDown();

        CompletableFuture<?> put = sent.join();
        await().until(put::isDone);
        CallFailedException failed = failure(put);
        assertThat(failed.status().getDescription()).isEqualTo("the client is closed");
        assertThat(failed.maybeSent()).isFalse();
    }

    /** The caller may catch the error and continue, for example after a deep recursion. */
    @Test
    void errorWhileQueueingSendsNothingAndDoesNotBlockLaterRequests() {
        AtomicBoolean full = new AtomicBoolean(true);
        DefaultEventLoop loop =
                new DefaultEventLoop() {
                    @Override
                    public void execute(Runnable task) {
                        if (full.getAndSet(false)) {
                            throw new StackOverflowError("thrown by this test");
                        }
                        super.execute(task);
                    }
                };
        batcher =
                new RequestBatcher(
                        loop,
                        channels.channel(HostAndPort.parseReachable(server.address())),
                        channels.liveness(HostAndPort.parseReachable(server.address())),
                        status -> status);
        assertThatThrownBy(() -> put("a", LONG_NANOS)).isInstanceOf(StackOverflowError.class);

        put("b", LONG_NANOS).join();

        assertThat(store.raw).containsOnlyKeys(Bytes.utf8("b"));
        loop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly();
    }

    /** gRPC can queue a new call in a channel that has just become idle, and then not connect. */
    @Test
    void replacesStreamThatNeverBecomesReady() {
        AtomicBoolean isFirst = new AtomicBoolean(true);
        ClientInterceptor stallsFirstCall =
                new ClientInterceptor() {
                    @Override
                    public <Q, R> ClientCall<Q, R> interceptCall(
                            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
                        boolean stalls = isFirst.getAndSet(false);
                        return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                            @Override
                            public boolean isReady() {
                                return !stalls && super.isReady();
                            }
                        };
                    }
                };
        DefaultEventLoop loop = new DefaultEventLoop();
        Channel channel = channels.channel(HostAndPort.parseReachable(server.address()));
        batcher =
                new RequestBatcher(
                        loop,
                        ClientInterceptors.intercept(channel, stallsFirstCall),
                        channels.liveness(HostAndPort.parseReachable(server.address())),
                        status -> status);
        try {
            assertThat(failure(put("a", 1)).maybeSent()).isFalse();

            assertThat(put("b", LONG_NANOS)).succeedsWithin(Duration.ofSeconds(30));
        } finally {
            loop.shutdownGracefully(0, 1, TimeUnit.SECONDS);
        }
    }

    private static CallFailedException failure(CompletableFuture<?> future) {
        return (CallFailedException) Futures.failureOf(future);
    }
}
