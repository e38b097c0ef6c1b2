package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.net.flow.Timer;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.X509KeyManager;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ClientThreadsTest {
    private final Executor executor = task -> task.run();
    private final ChannelCredentials plaintext = InsecureChannelCredentials.create();

    @Test
    void sharesThreadsOnlyWithTheSameExecutorAndToken() {
        try (var first = ClientThreads.shared(executor, plaintext, null);
                var same = ClientThreads.shared(executor, plaintext, null);
                var otherExecutor = ClientThreads.shared(Runnable::run, plaintext, null);
                var otherToken = ClientThreads.shared(executor, plaintext, () -> "token")) {
            assertThat(timerThread(first))
                    .isSameAs(timerThread(same))
                    .isNotIn(timerThread(otherExecutor), timerThread(otherToken));
        }
    }

    @Test
    void blockedKeyManagerDoesNotDelayOtherClients() {
        CompletableFuture<Boolean> blocked = new CompletableFuture<>();
        CompletableFuture<Boolean> released = new CompletableFuture<>();
        Thread testThread = Thread.currentThread();
        InvocationHandler blocking =
                (proxy, method, arguments) -> {
                    if (Thread.currentThread() != testThread) {
                        blocked.complete(true);
                        released.join();
                    }
                    return null;
                };
        var keys =
                (X509KeyManager)
                        Proxy.newProxyInstance(
                                null, new Class<?>[] {X509KeyManager.class}, blocking);
        var options =
                FlareDbOptions.defaults().withExecutor(executor).withTimeout(Duration.ofSeconds(3));
        var tls = TlsChannelCredentials.newBuilder().keyManager(keys).build();
        FlareDb stalled = FlareDb.connect("127.0.0.1:1", options.withCredentials(tls));
        try (FlareDb other = FlareDb.connect("127.0.0.1:1", options)) {
            blocked.join();

            assertThat(other.raw().async().get(Bytes.utf8("k")))
                    .failsWithin(Duration.ofSeconds(20))
                    .withThrowableThat()
                    .withCauseInstanceOf(UnavailableException.class);
        } finally {
            released.complete(true);
            stalled.close();
        }
    }

    @Test
    void stopsThreadsWithTheLastReference() throws InterruptedException {
        var first = ClientThreads.shared(executor, plaintext, null);
        var second = ClientThreads.shared(executor, plaintext, null);
        Thread thread = timerThread(first);

        first.close();
        first.close();
        assertThat(timerThread(second)).isSameAs(thread);

        second.close();
        thread.join();
    }

    @Test
    void closingATimerRunsOnlyItsOwnActions() {
        List<String> ran = new ArrayList<>();
        long dayNanos = TimeUnit.DAYS.toNanos(1);
        try (var threads = ClientThreads.unshared(null);
                Timer open = threads.newTimer("timer")) {
            Timer closed = threads.newTimer("timer");
            open.after(dayNanos, () -> ran.add("other"));
            closed.after(dayNanos, () -> ran.add("pending"));

            closed.close();
            closed.after(dayNanos, () -> ran.add("late"));

            assertThat(ran).containsExactly("pending", "late");
            assertThat(open.isClosed()).isFalse();
        }
    }

    private static Thread timerThread(ClientThreads threads) {
        CompletableFuture<Thread> thread = new CompletableFuture<>();
        try (Timer timer = threads.newTimer("timer")) {
            timer.after(0, () -> thread.complete(Thread.currentThread()));
            return thread.join();
        }
    }
}
