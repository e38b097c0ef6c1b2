package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.shaded.jraft.option.NodeOptions;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ErrorResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the InstallSnapshot RPC, whose response may take hours. */
@Timeout(60)
class InstallSnapshotRpcTest {
    private static final SnapshotMeta META =
            SnapshotMeta.newBuilder()
                    .setLastIncludedIndex(1)
                    .setLastIncludedTerm(1)
                    .addPeers("1-1:0")
                    .build();

    private static final InstallSnapshotRequest REQUEST =
            InstallSnapshotRequest.newBuilder()
                    .setGroupId("c1-r1")
                    .setServerId("1-1:0")
                    .setPeerId("2-2:0")
                    .setTerm(1)
                    .setUri(new SnapshotLocation(new RaftPeer(1, 1), META).uri())
                    .setMeta(META)
                    .build();

    private static final LeaseVoteGuard VOTE_GUARD =
            new LeaseVoteGuard(Duration.ofSeconds(1), System::nanoTime);

    private record EmptyReplica(RaftPeer self) implements LocalReplica {
        @Override
        public LogId lastEntry() {
            return new LogId();
        }

        @Override
        public @Nullable LogId jointEntryOfRemoval() {
            return null;
        }

        @Override
        public long term() {
            return 0;
        }

        @Override
        public boolean isJoining() {
            return true;
        }

        @Override
        public boolean canDecode(byte[] entry) {
            return true;
        }

        @Override
        public long appliedIndex() {
            return 0;
        }

        @Override
        public long termAt(long index) {
            return 0;
        }
    }

    private final CountDownLatch busy = new CountDownLatch(1);
    private final BlockingQueue<Runnable> queuedInstalls = new LinkedBlockingQueue<>();
    private Runnable cleanup = () -> {};

    @AfterEach
    void stop() {
        busy.countDown();
        cleanup.run();
    }

    /** Sends the request to a store whose snapshot install threads are all busy. */
    private CompletableFuture<Object> sendToBusyStore(BlockingQueue<Runnable> queue)
            throws RemotingException {
        ThreadPoolExecutor pool = new ThreadPoolExecutor(1, 1, 1, TimeUnit.MINUTES, queue);
        pool.execute(() -> {
            try {
                busy.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
        RaftService service =
                new RaftService(
                        (request, responses) -> {
                            throw new AssertionError("unexpected snapshot request");
                        },
                        VOTE_GUARD,
                        pool);
        service.register("c1-r1", new EmptyReplica(new RaftPeer(2, 2)), () -> false);
        RpcServer server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        InsecureServerCredentials.create(),
                        List.of(service),
                        Duration.ofMillis(100));
        ConnectionPool connections = connectTo(server.address());
        cleanup =
                () -> {
                    server.close();
                    service.close();
                    connections.close();
                };
        CompletableFuture<Object> response = new CompletableFuture<>();
        InvokeCallback callback =
                new InvokeCallback() {
                    @Override
                    public void complete(Object result, Throwable failure) {
                        if (failure == null) {
                            response.complete(result);
                        } else {
                            response.completeExceptionally(failure);
                        }
                    }

                    @Override
                    public Executor executor() {
                        return Runnable::run;
                    }
                };
        NodeOptions options =
                new TransportOptions(connections, VOTE_GUARD, new AtomicInteger(), () -> 0);
        connections
                .get(2)
                .call(
                        FrameType.FRAME_TYPE_INSTALL_SNAPSHOT,
                        REQUEST,
                        callback,
                        options.getRpcInstallSnapshotTimeout());
        return response;
    }

    private static ConnectionPool connectTo(HostAndPort address) {
        return new ConnectionPool(
                store -> address,
                InsecureChannelCredentials.create(),
                HostRole.STORE,
                Runnable::run);
    }

    @Test
    void timeoutAllowsLongTransfers() {
        try (ConnectionPool connections = connectTo(new HostAndPort("127.0.0.1", 1))) {
            int timeoutMillis =
                    new TransportOptions(connections, VOTE_GUARD, new AtomicInteger(), () -> 0)
                            .getRpcInstallSnapshotTimeout();
            assertThat(Duration.ofMillis(timeoutMillis)).isGreaterThan(Duration.ofHours(10));
        }
    }

    @Test
    void returnsBusyWhenInstallPoolIsFull() throws Exception {
        Object response = sendToBusyStore(new SynchronousQueue<>()).get(30, TimeUnit.SECONDS);
        assertThat(response)
                .isInstanceOfSatisfying(
                        ErrorResponse.class,
                        error ->
                                assertThat(error.getErrorCode())
                                        .isEqualTo(RaftError.EBUSY.getNumber()));
    }

    @Test
    void failsWhenFollowerStops() throws Exception {
        CompletableFuture<Object> response = sendToBusyStore(queuedInstalls);
        assertThat(queuedInstalls.poll(30, TimeUnit.SECONDS))
                .isNotNull(); // the request has arrived
        cleanup.run();
        assertThatThrownBy(() -> response.get(30, TimeUnit.SECONDS))
                .hasCauseInstanceOf(RemotingException.class);
    }
}
