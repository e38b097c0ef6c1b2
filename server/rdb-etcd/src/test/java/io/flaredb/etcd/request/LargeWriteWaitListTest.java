package io.flaredb.etcd.request;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Test;

class LargeWriteWaitListTest {
    private static final Duration MAX_WAIT = Duration.ofSeconds(10);

    private final ManualTimers timers = new ManualTimers();
    private final LargeWriteWaitList list = new LargeWriteWaitList(timers);
    private final List<String> started = new ArrayList<>();
    private MemoryBudget memory = new MemoryBudget(HeapBudget.LOCK_WAITS, 1 << 20);

    @Test
    void stepThatEndsTheWriteWakesTheBlockedRequestsBeforeTheNextExpensiveWrite() {
        list.setPending(true);
        var expensive = runExpensive("a", CompletableFuture.completedFuture(true));
        var blocked = list.awaitEnd(request("b"));
        timers.advance(Duration.ofMillis(10));
        assertThat(blocked).isNotDone();

        list.setPending(false);
        timers.advance(Duration.ZERO);

        assertThat(blocked).isCompleted();
        timers.advance(LargeWriteWaitList.MIN_PAUSE.minusNanos(1));
        assertThat(started).isEmpty();
        timers.advance(Duration.ofNanos(1));
        assertThat(expensive).isCompleted();
        assertThat(memory.usedBytes()).isZero();
    }

    @Test
    void expensiveWriteWaitsForASlowOneAndThenForTheSameTimeAgain() {
        CompletableFuture<Boolean> slow = new CompletableFuture<>();
        runExpensive("a", slow);
        var next = runExpensive("a", CompletableFuture.completedFuture(true));

        timers.advance(Duration.ofMillis(500));
        slow.completeExceptionally(new IllegalStateException());
        timers.advance(Duration.ofMillis(499));
        assertThat(next).isNotDone();
        timers.advance(Duration.ofMillis(1));

        assertThat(next).isCompleted();
        assertThat(runExpensive("a", CompletableFuture.completedFuture(true))).isCompleted();
    }

    @Test
    void usersTakeTurns() {
        CompletableFuture<Boolean> first = new CompletableFuture<>();
        runExpensive("a", first);
        List.of("a", "a", "b").forEach(user -> runExpensive(user, first));

        first.complete(true);

        assertThat(started).containsExactly("a", "b", "a", "a");
    }

    @Test
    void rejectsRequestsThatHaveWaitedTooLongAndServesLaterOnes() {
        list.setPending(true);
        var blocked = list.awaitEnd(request("a"));
        var expensive = runExpensive("a", CompletableFuture.completedFuture(true));

        timers.advance(MAX_WAIT);
        list.setPending(false);
        timers.advance(MAX_WAIT);

        assertThatThrownBy(blocked::join).hasMessageContaining("[large_write]");
        assertThatThrownBy(expensive::join).hasMessageContaining("[large_write]");
        assertThat(memory.usedBytes()).isZero();
        runExpensive("b", CompletableFuture.completedFuture(true));
        assertThat(started).containsExactly("b");
    }

    @Test
    void rejectsARequestForWhichNoStepWouldCome() {
        assertThatThrownBy(list.awaitEnd(request("a"))::join).hasMessageContaining("[large_write]");
    }

    @Test
    void rejectsWaitersBeyondTheMemoryBudget() {
        memory = new MemoryBudget(HeapBudget.LOCK_WAITS, 1);
        list.setPending(true);

        assertThat(list.awaitEnd(request("a"))).isNotDone();
        assertThatThrownBy(list.awaitEnd(request("b"))::join).hasMessageContaining("[wait_memory]");
    }

    private LargeWriteWaitList.Request request(String user) {
        return new LargeWriteWaitList.Request(memory, user, 10, MAX_WAIT);
    }

    private CompletableFuture<Boolean> runExpensive(String user, CompletableFuture<Boolean> write) {
        return list.awaitTurn(request(user))
                .thenCompose(_ -> {
                    started.add(user);
                    return write.whenComplete((_, _) -> list.endTurn());
                });
    }

    /** Runs the timers on the test's thread. */
    private static final class ManualTimers implements TaskScheduler {
        private record Task(long dueNanos, Runnable action) {}

        private final PriorityQueue<Task> tasks =
                new PriorityQueue<>(Comparator.comparingLong(Task::dueNanos));
        private long nanos;

        void advance(Duration time) {
            long end = nanos + time.toNanos();
            while (!tasks.isEmpty() && tasks.element().dueNanos() <= end) {
                nanos = tasks.element().dueNanos();
                tasks.remove().action().run();
            }
            nanos = end;
        }

        @Override
        public long nanoTime() {
            return nanos;
        }

        @Override
        public Executor delayedExecutor(Duration delay) {
            return action -> tasks.add(new Task(nanos + delay.toNanos(), action));
        }

        @Override
        public <T> CompletableFuture<T> completeOnTimeout(
                CompletableFuture<T> future, T value, Duration timeout) {
            delayedExecutor(timeout).execute(() -> future.complete(value));
            return future;
        }

        @Override
        public RandomGenerator random() {
            throw new UnsupportedOperationException();
        }

        @Override
        public ScheduledExecutorService newSerialExecutor(String name) {
            throw new UnsupportedOperationException();
        }

        @Override
        public ThreadPoolExecutor newPool(String name, int threads, int maxQueued) {
            throw new UnsupportedOperationException();
        }

        @Override
        public Executor virtualThreads(String name) {
            throw new UnsupportedOperationException();
        }

        @Override
        public Executor platformThreads(String name) {
            throw new UnsupportedOperationException();
        }
    }
}
