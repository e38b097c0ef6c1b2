package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.Frames;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.proto.raft.RegionChunk;
import io.flaredb.raft.HostRole;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.error.InvokeTimeoutException;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.flaredb.testfaults.TcpProxy;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.slf4j.helpers.NOPLogger;

/** Tests the transport over a slow link. The store has no groups, so it responds with errors. */
@Timeout(60)
class SlowLinkTest {
    private static final int MIB = 1 << 20;
    private static final long LONG_TIMEOUT_MILLIS = 20_000;
    private static final AppendEntriesRequest HEARTBEAT =
            AppendEntriesRequest.newBuilder()
                    .setGroupId("c1-r1")
                    .setServerId("1-1:0")
                    .setPeerId("2-2:0")
                    .setTerm(1)
                    .setPrevLogIndex(1)
                    .setPrevLogTerm(1)
                    .setCommittedIndex(0)
                    .build();
    private static final List<Message> CONTROL_MESSAGES =
            List.of(
                    HEARTBEAT,
                    HEARTBEAT.toBuilder().setData(ByteString.EMPTY).build(), // a probe
                    RequestVoteRequest.newBuilder()
                            .setGroupId("c1-r1")
                            .setServerId("1-1:0")
                            .setPeerId("2-2:0")
                            .setTerm(1)
                            .setLastLogIndex(1)
                            .setLastLogTerm(1)
                            .setPreVote(false)
                            .build(),
                    TimeoutNowRequest.newBuilder()
                            .setGroupId("c1-r1")
                            .setServerId("1-1:0")
                            .setPeerId("2-2:0")
                            .setTerm(1)
                            .build());

    private final CountDownLatch snapshotSent = new CountDownLatch(1);
    private final RaftService service =
            new RaftService(
                    (request, responses) -> {
                        responses.setOnCancelHandler(() -> {});
                        responses.onNext(
                                FetchRegionResponse.newBuilder()
                                        .setChunk(RegionChunk.newBuilder().setData(zeros(MIB)))
                                        .build());
                        snapshotSent.countDown();
                    },
                    new LeaseVoteGuard(Duration.ofSeconds(1), System::nanoTime));
    private final RpcServer server =
            RpcServer.start(
                    new HostAndPort("127.0.0.1", 0),
                    InsecureServerCredentials.create(),
                    List.of(service),
                    Duration.ZERO);
    private final TcpProxy link;
    private final ConnectionPool connections;

    SlowLinkTest() throws IOException {
        link = new TcpProxy().forwardTo(server.address().port()).throttle(MIB);
        HostAndPort address = server.address().withPort(link.port());
        connections =
                new ConnectionPool(
                        store -> address,
                        InsecureChannelCredentials.create(),
                        HostRole.STORE,
                        Runnable::run);
    }

    @AfterEach
    void stop() throws IOException {
        link.close();
        connections.close();
        server.close();
        service.close();
    }

    private static ByteString zeros(int bytes) {
        return ByteString.copyFrom(new byte[bytes]);
    }

    private static Message append(int bytes) {
        return HEARTBEAT.toBuilder()
                .addEntries(
                        EntryMeta.newBuilder()
                                .setTerm(1)
                                .setType(EntryType.ENTRY_TYPE_DATA)
                                .setDataLen(bytes))
                .setData(zeros(bytes))
                .build();
    }

    private CompletableFuture<Void> send(Message request, long timeoutMillis)
            throws RemotingException {
        CompletableFuture<Void> responded = new CompletableFuture<>();
        connections
                .get(2)
                .call(FrameTypes.ofRequest(request), request, completing(responded), timeoutMillis);
        return responded;
    }

    private static InvokeCallback completing(CompletableFuture<Void> responded) {
        return new InvokeCallback() {
            @Override
            public void complete(@Nullable Object response, @Nullable Throwable failure) {
                if (failure == null) {
                    responded.complete(null);
                } else {
                    responded.completeExceptionally(failure);
                }
            }

            @Override
            public Executor executor() {
                return Runnable::run;
            }
        };
    }

    /**
     * A stream on which a whole timeout passes after each report that the first request is
     * arriving.
     */
    private final class ExpiringStream implements AutoCloseable {
        final AtomicInteger expiries = new AtomicInteger();
        private final ManagedChannel channel =
                RpcChannel.to(
                                server.address().withPort(link.port()),
                                InsecureChannelCredentials.create())
                        .build();
        private final RaftMessageStream stream =
                new RaftMessageStream(
                        "store 2",
                        this::open,
                        Runnable::run,
                        new ReachabilityLog(NOPLogger.NOP_LOGGER, "store 2", System::nanoTime));

        CompletableFuture<Void> send(Message request) throws RemotingException {
            CompletableFuture<Void> responded = new CompletableFuture<>();
            stream.call(
                    FrameTypes.ofRequest(request),
                    request,
                    completing(responded),
                    LONG_TIMEOUT_MILLIS);
            return responded;
        }

        private StreamObserver<Frames> open(StreamObserver<Frames> responses) {
            return RaftGrpc.newStub(channel)
                    .replicate(
                            new StreamObserver<>() {
                                @Override
                                public void onNext(Frames frames) {
                                    long beforeNanos = System.nanoTime();
                                    responses.onNext(frames);
                                    if (frames.getFramesList().stream()
                                            .allMatch(frame ->
                                                    frame.getCall() == 0
                                                            && frame.getReceivedCall() == 0)) {
                                        expiries.incrementAndGet();
                                        stream.expireCalls(
                                                beforeNanos
                                                        + TimeUnit.MILLISECONDS.toNanos(
                                                                LONG_TIMEOUT_MILLIS),
                                                () -> {});
                                    }
                                }

                                @Override
                                public void onError(Throwable failure) {
                                    responses.onError(failure);
                                }

                                @Override
                                public void onCompleted() {
                                    responses.onCompleted();
                                }
                            });
        }

        @Override
        public void close() {
            channel.shutdownNow();
        }
    }

    private void exchangeControlMessages() throws Exception {
        for (Message request : CONTROL_MESSAGES) {
            send(request, LONG_TIMEOUT_MILLIS).get();
        }
    }

    @Test
    void controlMessagesOvertakeEntries() throws Exception {
        link.stallAfter(16 * 1024);
        send(append(1), LONG_TIMEOUT_MILLIS).get(); // connects
        CompletableFuture<Void> large = send(append(MIB), LONG_TIMEOUT_MILLIS);

        exchangeControlMessages();

        assertThat(large).isNotDone();
    }

    @Test
    void controlMessagesAndEntriesOvertakeSnapshot() throws Exception {
        link.stallAfter(16 * 1024);
        var snapshot =
                ClientCalls.futureUnaryCall(
                        connections
                                .stub(2)
                                .getChannel()
                                .newCall(
                                        RaftGrpc.getFetchRegionMethod(),
                                        connections.stub(2).getCallOptions()),
                        FetchRegionRequest.getDefaultInstance());
        snapshotSent.await();

        exchangeControlMessages();
        send(append(1), LONG_TIMEOUT_MILLIS).get();

        assertThat(snapshot.isDone()).isFalse();
    }

    @Test
    void appendsOutlastTheirTimeoutWhileDataIsArriving() throws Exception {
        try (ExpiringStream stream = new ExpiringStream()) {
            CompletableFuture<Void> large = stream.send(append(2 * MIB));
            CompletableFuture<Void> queued = stream.send(append(1));

            CompletableFuture.allOf(large, queued).get();
            assertThat(stream.expiries).hasValueGreaterThan(1);
        }
    }

    @Test
    void stalledAppendTimesOutAndNextOneUsesNewConnection() throws Exception {
        link.stallAfter(16 * 1024);
        send(append(1), LONG_TIMEOUT_MILLIS).get(); // connects

        CompletableFuture<Void> stalled = send(append(MIB), 300);

        assertThatThrownBy(stalled::get).hasCauseInstanceOf(InvokeTimeoutException.class);
        send(append(1), LONG_TIMEOUT_MILLIS).get();
    }

    @Test
    void replacesSilentConnectionsWithoutFailingPendingCalls() throws Exception {
        send(append(1), LONG_TIMEOUT_MILLIS).get(); // connects
        exchangeControlMessages();
        link.suspendConnections();
        CompletableFuture<Void> pending = send(HEARTBEAT, 3 * LONG_TIMEOUT_MILLIS);

        await().atMost(Duration.ofMillis(LONG_TIMEOUT_MILLIS))
                .untilAsserted(() ->
                        assertThat(send(HEARTBEAT, 500)).succeedsWithin(Duration.ofSeconds(1)));
        send(append(1), LONG_TIMEOUT_MILLIS).get();

        assertThat(pending).isNotDone();
        link.resumeConnections();
        pending.get();
    }
}
