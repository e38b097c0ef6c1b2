package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.proto.raft.FrameType;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.RpcServer;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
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
    private static final AppendEntriesRequest TO_NOBODY =
            AppendEntriesRequest.newBuilder()
                    .setGroupId("c1-r1")
                    .setServerId("1-1:0")
                    .setPeerId("2-2:0")
                    .setTerm(1)
                    .setPrevLogIndex(1)
                    .setPrevLogTerm(1)
                    .setCommittedIndex(0)
                    .build();

    /** Tells on which thread the answer came. */
    private static final class Arrival implements InvokeCallback {
        private final CompletableFuture<Thread> thread = new CompletableFuture<>();

        @Override
        public void complete(@Nullable Object answer, @Nullable Throwable failure) {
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

    /** The library takes them for formats: one that is none would end all sending to the store. */
    @Test
    void failuresAreFormatsWhateverTheAddress() throws Exception {
        try (ConnectionPool links =
                new ConnectionPool(store -> new HostAndPort("fe80::1%eth0", 1), Runnable::run)) {
            Arrival arrival = new Arrival();
            links.to(1).call(FrameType.FRAME_TYPE_APPEND_ENTRIES, TO_NOBODY, arrival, 30_000);
            assertThatThrownBy(() -> arrival.thread.get(30, TimeUnit.SECONDS))
                    .cause()
                    .satisfies(failure ->
                            assertThat(String.format(failure.getMessage()))
                                    .startsWith("store 1 at [fe80::1%eth0]:1"));
        }
    }

    @Test
    void storesShareThreadsWhichEndWhenTheLinksAreClosed() throws Exception {
        int stores = Runtime.getRuntime().availableProcessors() + 1;
        Set<Thread> threads = new HashSet<>();
        try (RaftService service =
                        new RaftService(
                                (request, answers) -> {
                                    throw new AssertionError("nothing is fetched");
                                },
                                new LeaseVoteGuard(Duration.ofSeconds(1)));
                RpcServer server =
                        RpcServer.start(
                                new HostAndPort("127.0.0.1", 0),
                                List.of(service),
                                Duration.ofMillis(100));
                ConnectionPool links =
                        new ConnectionPool(store -> server.address(), Runnable::run)) {
            for (int store = 1; store <= stores; store++) {
                Arrival arrival = new Arrival();
                links.to(store)
                        .call(FrameType.FRAME_TYPE_APPEND_ENTRIES, TO_NOBODY, arrival, 30_000);
                threads.add(arrival.thread.get(30, TimeUnit.SECONDS));
            }
        }
        assertThat(threads).hasSizeLessThan(stores);
        for (Thread thread : threads) {
            assertThat(thread.join(Duration.ofSeconds(30))).isTrue();
        }
    }
}
