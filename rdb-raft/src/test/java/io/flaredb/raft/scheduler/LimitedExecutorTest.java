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
    void runsOneAtATimeInOrderAndGoesOnAfterAFailure() throws InterruptedException {
        int tasks = 100_000;
        LimitedExecutor lane = new LimitedExecutor(1);
        List<Integer> seen = new ArrayList<>(); // not safe: each sees what the one before did
        CountDownLatch done = new CountDownLatch(1);
        for (int i = 0; i < tasks; i++) {
            int number = i;
            lane.execute(() -> {
                seen.add(number);
                if (number == 10) {
                    throw new IllegalStateException("one of many");
                }
            });
        }
        lane.execute(done::countDown);
        done.await();
        assertThat(seen).isEqualTo(IntStream.range(0, tasks).boxed().toList());
    }

    @Test
    void holdsUpNoOtherLaneAndRunsNoMoreAtOnceThanItMay() {
        int most = 3;
        CountDownLatch goOn = new CountDownLatch(1);
        AtomicInteger begun = new AtomicInteger();
        AtomicInteger elsewhere = new AtomicInteger();
        LimitedExecutor heldUp = new LimitedExecutor(most);
        try {
            for (int i = 0; i < 10; i++) {
                heldUp.execute(() -> {
                    begun.incrementAndGet();
                    awaitQuietly(goOn);
                });
            }
            await().atMost(DEADLINE).until(() -> begun.get() == most);
            for (int i = 0; i < 100; i++) {
                new LimitedExecutor(1).execute(elsewhere::incrementAndGet);
            }
            await().atMost(DEADLINE).until(() -> elsewhere.get() == 100);
            assertThat(begun).hasValue(most);
        } finally {
            goOn.countDown();
        }
        await().atMost(DEADLINE).until(() -> begun.get() == 10);
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
