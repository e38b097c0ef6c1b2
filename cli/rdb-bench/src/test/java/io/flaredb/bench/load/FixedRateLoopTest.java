package io.flaredb.bench.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bench.CpuTime;
import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class FixedRateLoopTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final KeySpace KEYS = new KeySpace(new DataSet(100, 4, 8, 1));
    private static final LoadOptions OPTIONS =
            new LoadOptions(
                    Workload.PUT,
                    2,
                    1_000,
                    new WarmUp(Duration.ZERO, Duration.ZERO),
                    Duration.ofSeconds(1));

    private final ManualTarget target = new ManualTarget();
    private final Measurement measurement = new Measurement(1);

    // The tests call measure() before start(), so that no warm-up operation occupies a slot.

    @Test
    void stallAddsLatencyToEveryOperationThatWasDue() throws Exception {
        FixedRateLoop loop = loop(2, 1_000);
        long start = System.nanoTime();
        loop.measure(start + TimeUnit.MILLISECONDS.toNanos(400));
        loop.start();
        // Two operations are in flight. The others that are due are queued, not dropped.
        await().atMost(DEADLINE).until(() -> System.nanoTime() - start > 200_000_000);
        assertThat(target.begun()).isLessThanOrEqualTo(2);
        target.release();
        loop.end();

        LoadResult result = result(loop);
        // All 400 operations, minus the start delay, are accounted for regardless of timing.
        assertThat(result.operations() + result.late() + result.notSent()).isBetween(300L, 400L);
        // The first quarter of the operations waited at least 100 ms.
        assertThat(result.latencies().p90()).isGreaterThan(Duration.ofMillis(100));
    }

    @Test
    void recordsQueueingTimeOfUnsentOperations() throws Exception {
        FixedRateLoop loop = loop(1, 1_000);
        loop.measure(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(200));
        loop.start();
        await().atMost(DEADLINE).until(() -> target.begun() == 1 && loop.isOver());
        CompletableFuture<Void> end = CompletableFuture.runAsync(() -> end(loop));
        assertThat(end).isNotDone(); // It waits for the in-flight operation.
        target.release();
        end.get(DEADLINE.toSeconds(), TimeUnit.SECONDS);

        LoadResult result = result(loop);
        assertThat(result.notSent()).isBetween(150L, 200L);
        assertThat(loop.notSentNanos().max().orElse(0)).isBetween(150_000_000L, 200_000_000L);
    }

    @Test
    void excludesLateResponseFromThroughput() throws Exception {
        FixedRateLoop loop = loop(1, 1_000);
        loop.measure(System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(200));
        loop.start();
        await().atMost(DEADLINE).until(() -> target.begun() == 1 && loop.isOver());
        Thread end = Thread.ofPlatform().start(() -> end(loop));
        await().atMost(DEADLINE).until(() -> end.getState() == Thread.State.WAITING);
        target.release();
        assertThat(end.join(DEADLINE)).isTrue();

        LoadResult result = result(loop);
        assertThat(result.operations()).isZero();
        assertThat(result.late()).isEqualTo(1);
        assertThat(result.latencies().max()).isGreaterThan(Duration.ofMillis(100));
    }

    @Test
    void countsUnsupportedOperationAsFailure() throws Exception {
        LoadRunner runner = new LoadRunner(target, new DataSet(100, 4, 8, 1));
        LoadOptions timestamps =
                new LoadOptions(Workload.TSO, 1, 1_000, OPTIONS.warmUp(), OPTIONS.duration());

        LoadResult result = runner.run(timestamps, ProgressListener.NONE);

        assertThat(result.operations()).isZero();
        assertThat(result.failures()).isPositive();
        assertThat(result.firstFailure()).contains("manual does not support this operation");
    }

    private static void end(FixedRateLoop loop) {
        try {
            loop.end();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private LoadResult result(FixedRateLoop loop) {
        return measurement.result(
                OPTIONS,
                Duration.ZERO,
                true,
                Duration.ofSeconds(1),
                CpuTime.UNKNOWN,
                loop.notSentNanos());
    }

    private FixedRateLoop loop(int inFlight, int perSecond) {
        List<Slot> slots =
                IntStream.range(0, inFlight)
                        .mapToObj(i ->
                                new Slot(
                                        List.of(target),
                                        KEYS,
                                        new CoordinationLoad(),
                                        Workload.PUT,
                                        i,
                                        inFlight,
                                        new SplittableRandom(i)))
                        .toList();
        return new FixedRateLoop(slots, perSecond, measurement);
    }
}
