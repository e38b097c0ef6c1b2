package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.raft.HostRole;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class ConnectionPoolTest {
    private static final AppendEntriesRequest UNKNOWN_GROUP_REQUEST =
            AppendEntriesRequest.newBuilder()
                    .setGroupId("c1-r1")
                    .setServerId("1-1:0")
                    .setPeerId("2-2:0")
                    .setTerm(1)
                    .setPrevLogIndex(1)
                    .setPrevLogTerm(1)
                    .setCommittedIndex(0)
                    .build();

    /** Records the thread that delivers the response. */
    private static final class ThreadRecorder implements InvokeCallback {
        private final CompletableFuture<Thread> thread = new CompletableFuture<>();

        @Override
        public void complete(@Nullable Object response, @Nullable Throwable failure) {
            if (failure == null) {
                thread.complete(Thread.currentThread());
            } else {
                thread.completeExceptionally(failure);
            }
        }

        @Override
        public Executor executor() {
            return Runnable::run;
        }
    }

    /**
     * JRaft uses error messages as format strings. An invalid one would stop replication to the
     * store.
     */
    @Test
    void escapesPercentSignInAddress() throws Exception {
        try (ConnectionPool connections =
                new ConnectionPool(
                        store -> new HostAndPort("fe80::1%eth0", 1),
                        InsecureChannelCredentials.create(),
                        HostRole.STORE,
                        Runnable::run)) {
            ThreadRecorder callback = new ThreadRecorder();
            connections
                    .get(1)
                    .call(
                            FrameType.FRAME_TYPE_APPEND_ENTRIES,
                            UNKNOWN_GROUP_REQUEST,
                            callback,
                            30_000);
            assertThatThrownBy(() -> callback.thread.get(30, TimeUnit.SECONDS))
                    .cause()
                    .satisfies(failure ->
                            assertThat(String.format(failure.getMessage()))
                                    .startsWith("store 1 at [fe80::1%eth0]:1"));
        }
    }

    @Test
    void sharesEventLoopsAndStopsThemOnClose() throws Exception {
        int stores = Runtime.getRuntime().availableProcessors() + 1;
        Set<Thread> threads = new HashSet<>();
        try (RaftService service =
                        new RaftService(
                                (request, responses) -> {
                                    throw new AssertionError("unexpected snapshot request");
                                },
                                new LeaseVoteGuard(Duration.ofSeconds(1), System::nanoTime));
                RpcServer server =
                        RpcServer.start(
                                new HostAndPort("127.0.0.1", 0),
                                InsecureServerCredentials.create(),
                                List.of(service),
                                Duration.ofMillis(100));
                ConnectionPool connections =
                        new ConnectionPool(
                                store -> server.address(),
                                InsecureChannelCredentials.create(),
                                HostRole.STORE,
                                Runnable::run)) {
            for (int store = 1; store <= stores; store++) {
                ThreadRecorder callback = new ThreadRecorder();
                connections
                        .get(store)
                        .call(
                                FrameType.FRAME_TYPE_APPEND_ENTRIES,
                                UNKNOWN_GROUP_REQUEST,
                                callback,
                                30_000);
                threads.add(callback.thread.get(30, TimeUnit.SECONDS));
            }
        }
        assertThat(threads).hasSizeLessThan(stores);
        for (Thread thread : threads) {
            assertThat(thread.join(Duration.ofSeconds(30))).isTrue();
        }
    }
}
