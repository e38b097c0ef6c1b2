package io.flaredb.bench.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bench.CpuTime;
import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class FixedRateLoopTest {
    private static final KeySpace KEYS = new KeySpace(new DataSet(100, 4, 8, 1));
    private static final LoadOptions OPTIONS =
            new LoadOptions(
                    Workload.PUT,
                    2,
                    1_000,
                    new WarmUp(Duration.ZERO, Duration.ZERO),
                    Duration.ofSeconds(1));

    private final ManualTarget target = new ManualTarget();
    private final AtomicLong nanos = new AtomicLong();
    private final Measurement measurement = new Measurement(1, nanos::get);

    @Test
    void stallAddsLatencyToEveryOperationThatWasDue() throws Exception {
        FixedRateLoop loop = startForMillis(2, 400);

        // Two operations are in flight. The others that are due are queued, not dropped.
        setMillis(200);
        await().until(() -> target.begun() == 2);
        target.release();
        await().until(() -> target.begun() == 196);
        setMillis(400);
        loop.end();

        LoadResult result = result(loop);
        assertThat(result.operations() + result.late()).isEqualTo(395);
        assertThat(result.notSent()).isZero();
        assertThat(result.latencies().p90()).isGreaterThan(Duration.ofMillis(100));
    }

    @Test
    void recordsQueueingTimeOfUnsentOperations() throws Exception {
        FixedRateLoop loop = startForMillis(1, 200);

        endWithOneOperationInFlight(loop);

        assertThat(result(loop).notSent()).isEqualTo(194);
        assertThat(loop.notSentNanos().max()).hasValue(194_000_000);
    }

    @Test
    void excludesLateResponseFromThroughput() throws Exception {
        FixedRateLoop loop = startForMillis(1, 200);

        endWithOneOperationInFlight(loop);

        LoadResult result = result(loop);
        assertThat(result.operations()).isZero();
        assertThat(result.late()).isEqualTo(1);
        assertThat(result.latencies().max()).isGreaterThan(Duration.ofMillis(290));
    }

    @Test
    void countsUnsupportedOperationAsFailure() throws Exception {
        FixedRateLoop loop = loop(Workload.TSO, 1);
        loop.measure(TimeUnit.MILLISECONDS.toNanos(10));
        loop.start();

        setMillis(10);
        loop.end();

        LoadResult result = result(loop);
        assertThat(result.operations()).isZero();
        assertThat(result.failures()).isEqualTo(5);
        assertThat(result.firstFailure()).contains("manual does not support this operation");
    }

    /** Starts a measurement in which one operation is due every millisecond, from the fifth on. */
    private FixedRateLoop startForMillis(int inFlight, long millis) {
        FixedRateLoop loop = loop(Workload.PUT, inFlight);
        loop.measure(TimeUnit.MILLISECONDS.toNanos(millis));
        loop.start();
        return loop;
    }

    private void endWithOneOperationInFlight(FixedRateLoop loop) throws InterruptedException {
        setMillis(5);
        await().until(() -> target.begun() == 1);
        setMillis(300);
        await().until(loop::isOver);
        Thread end = Thread.ofPlatform().start(() -> end(loop));
        await().until(() -> end.getState() == Thread.State.WAITING); // for the operation
        target.release();
        end.join();
    }

    private void setMillis(long millis) {
        nanos.set(TimeUnit.MILLISECONDS.toNanos(millis));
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

    private FixedRateLoop loop(Workload workload, int inFlight) {
        List<Slot> slots =
                IntStream.range(0, inFlight)
                        .mapToObj(i ->
                                new Slot(
                                        List.of(target),
                                        KEYS,
                                        new CoordinationLoad(),
                                        workload,
                                        i,
                                        inFlight,
                                        new SplittableRandom(i)))
                        .toList();
        return new FixedRateLoop(slots, OPTIONS.perSecond(), measurement);
    }
}
