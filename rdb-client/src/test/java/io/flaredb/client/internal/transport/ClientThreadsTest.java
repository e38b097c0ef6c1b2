package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.flow.Timer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ClientThreadsTest {
    private final Executor executor = task -> task.run();

    @Test
    void sharesThreadsOnlyWithTheSameExecutorAndToken() {
        try (var first = ClientThreads.shared(executor, null);
                var same = ClientThreads.shared(executor, null);
                var otherExecutor = ClientThreads.shared(Runnable::run, null);
                var otherToken = ClientThreads.shared(executor, () -> "token")) {
            assertThat(timerThread(first))
                    .isSameAs(timerThread(same))
                    .isNotIn(timerThread(otherExecutor), timerThread(otherToken));
        }
    }

    @Test
    void stopsThreadsWithTheLastReference() throws InterruptedException {
        var first = ClientThreads.shared(executor, null);
        var second = ClientThreads.shared(executor, null);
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
        try (var threads = ClientThreads.unshared();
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
