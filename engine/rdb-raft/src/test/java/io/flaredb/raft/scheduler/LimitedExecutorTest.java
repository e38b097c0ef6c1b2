package io.flaredb.raft.scheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LimitedExecutorTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    @Test
    void runsTasksInOrderAndContinuesAfterFailure() throws InterruptedException {
        int tasks = 100_000;
        LimitedExecutor executor = new LimitedExecutor(1);
        // Deliberately unsynchronized: each task must see the writes of the previous one.
        List<Integer> seen = new ArrayList<>();
        CountDownLatch done = new CountDownLatch(1);
        for (int i = 0; i < tasks; i++) {
            int number = i;
            executor.execute(() -> {
                seen.add(number);
                if (number == 10) {
                    throw new IllegalStateException("injected failure");
                }
            });
        }
        executor.execute(done::countDown);
        done.await();
        assertThat(seen).isEqualTo(IntStream.range(0, tasks).boxed().toList());
    }

    @Test
    void limitsConcurrencyWithoutBlockingOtherExecutors() {
        int limit = 3;
        CountDownLatch release = new CountDownLatch(1);
        AtomicInteger started = new AtomicInteger();
        AtomicInteger elsewhere = new AtomicInteger();
        LimitedExecutor blocked = new LimitedExecutor(limit);
        try {
            for (int i = 0; i < 10; i++) {
                blocked.execute(() -> {
                    started.incrementAndGet();
                    awaitQuietly(release);
                });
            }
            await().atMost(DEADLINE).until(() -> started.get() == limit);
            for (int i = 0; i < 100; i++) {
                new LimitedExecutor(1).execute(elsewhere::incrementAndGet);
            }
            await().atMost(DEADLINE).until(() -> elsewhere.get() == 100);
            assertThat(started).hasValue(limit);
        } finally {
            release.countDown();
        }
        await().atMost(DEADLINE).until(() -> started.get() == 10);
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
