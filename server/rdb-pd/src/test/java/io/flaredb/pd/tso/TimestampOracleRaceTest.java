package io.flaredb.pd.tso;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.testlog.TestSeed;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** Allocates from many threads while the clock jumps and the disk stalls and fails. */
class TimestampOracleRaceTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final int THREADS = 8;
    private static final int RUNS_PER_THREAD = 50_000;

    private record Run(long first, int count) {
        long end() {
            return first + count;
        }
    }

    @Test
    void timestampsAreUniqueAndBelowDurableMark() throws Exception {
        long seed = TestSeed.get();
        ManualClock clock = new ManualClock(NOW);
        FakeHighWaterMarkStore store = new FakeHighWaterMarkStore(0);
        List<Run> runs = new ArrayList<>();
        AtomicBoolean done = new AtomicBoolean();
        try (TimestampOracle oracle =
                        TimestampOracle.start(
                                TaskScheduler.SYSTEM, store, clock, Duration.ofMillis(10));
                ExecutorService threads = Executors.newFixedThreadPool(THREADS + 1)) {
            Future<?> faultInjector =
                    threads.submit(() -> injectFaults(new Random(seed), clock, store, done));
            List<Callable<List<Run>>> tasks = new ArrayList<>();
            for (int i = 0; i < THREADS; i++) {
                Random random = new Random(seed + 1 + i);
                tasks.add(() -> allocateInOrder(random, oracle, store));
            }
            try {
                for (Future<List<Run>> result : threads.invokeAll(tasks)) {
                    runs.addAll(result.get());
                }
            } finally {
                done.set(true);
                faultInjector.get(1, TimeUnit.MINUTES);
            }
        }
        assertThat(runs).as("seed %d", seed).hasSize(THREADS * RUNS_PER_THREAD);
        runs.sort(Comparator.comparingLong(Run::first));
        for (int i = 1; i < runs.size(); i++) {
            assertThat(runs.get(i).first())
                    .as("seed %d, run %d", seed, i)
                    .isGreaterThanOrEqualTo(runs.get(i - 1).end());
        }
    }

    private static List<Run> allocateInOrder(
            Random random, TimestampOracle oracle, FakeHighWaterMarkStore store) {
        List<Run> runs = new ArrayList<>(RUNS_PER_THREAD);
        long end = 0;
        while (runs.size() < RUNS_PER_THREAD) {
            int count = 1 + random.nextInt(random.nextInt(100) == 0 ? 100_000 : 100);
            Run run;
            try {
                run = new Run(oracle.allocate(count), count);
            } catch (TimestampsUnavailableException e) {
                Thread.onSpinWait();
                continue;
            }
            if (run.first() < end || run.end() > store.durable()) {
                throw new AssertionError(
                        run + " after " + end + " with the high-water mark at " + store.durable());
            }
            end = run.end();
            runs.add(run);
        }
        return runs;
    }

    private static void injectFaults(
            Random random, ManualClock clock, FakeHighWaterMarkStore store, AtomicBoolean done) {
        while (!done.get()) {
            switch (random.nextInt(5)) {
                case 0 -> clock.set(NOW + random.nextInt(1_000_000) - 500_000);
                case 1 -> store.stall();
                case 2 -> store.fail("injected");
                default -> store.recover();
            }
            int writes = store.writes();
            // Inject the next fault after a write has completed, or after a short random delay.
            await().pollDelay(Duration.ZERO)
                    .pollInterval(Duration.ofMillis(1))
                    .until(() -> done.get() || store.writes() > writes || random.nextInt(3) == 0);
        }
        store.recover();
    }
}
