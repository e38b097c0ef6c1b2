package io.flaredb.bench.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bench.CpuTime;
import io.flaredb.bench.DataSet;
import io.flaredb.bench.FlareDbTarget;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

@Timeout(120)
class LoadRunnerTest {
    private static final DataSet SET = new DataSet(100, 4, 16, 1, 3);
    private static final WarmUp SHORT = new WarmUp(Duration.ofMillis(50), Duration.ofMillis(100));

    @TempDir Path dataDir;

    @ParameterizedTest
    @EnumSource(Workload.class)
    void measuresEveryWorkload(Workload workload) throws Exception {
        LoadResult result = run(closedLoop(workload, 4));

        assertThat(result.firstFailure()).isNull();
        assertThat(result.failures()).isZero();
        assertThat(result.notSent()).isZero();
        assertThat(result.operations()).isPositive();
        assertThat(result.perSecond()).isPositive();
        assertThat(result.latencies().p50()).isLessThanOrEqualTo(result.latencies().p99());
        assertThat(result.latencies().p99()).isLessThanOrEqualTo(result.latencies().max());
        assertThat(result.latencies().curve().getLast().percentile()).isEqualTo(100);
        assertThat(result.windows()).isNotEmpty();
    }

    @Test
    void uncontendedCasHasNoConflicts() throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            LoadRunner runner = new LoadRunner(target, SET);
            LoadResult first = measure(runner, target, closedLoop(Workload.CAS, 3));
            LoadResult second = measure(runner, target, closedLoop(Workload.MIXED, 4));

            assertThat(first.conflicts()).isZero();
            assertThat(second.conflicts()).isZero();
            long versions = 0;
            for (var entry : db.cas().scan(KeyRange.ALL)) {
                versions += entry.version();
            }
            // The warm-ups also increment versions.
            assertThat(versions).isGreaterThanOrEqualTo(SET.keys() + first.operations());
            assertThat(db.cas().get(Bytes.utf8("bench-0000000099"))).isPresent();
        }
    }

    @Test
    void countsOnlySuccessfulContendedCas() throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            LoadRunner runner = new LoadRunner(target, SET);
            LoadResult result = measure(runner, target, closedLoop(Workload.CAS_CONTENDED, 16));

            long versions = 0;
            for (var entry : db.cas().scan(KeyRange.ALL)) {
                versions += entry.version();
            }
            assertThat(result.operations()).isPositive().isLessThanOrEqualTo(versions);
            assertThat(db.cas().scan(KeyRange.ALL)).hasSize(SET.contendedKeys());
        }
    }

    @Test
    void transfersChangeBalancesButNotTheirTotal() throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            measure(new LoadRunner(target, SET), target, closedLoop(Workload.TRANSFER, 16));

            var balances =
                    db.cas().scan(KeyRange.ALL, SET.keys()).stream()
                            .mapToLong(entry -> Long.parseLong(entry.value().utf8()))
                            .summaryStatistics();
            assertThat(balances.getMax()).isPositive();
            assertThat(balances.getSum()).isZero();
        }
    }

    @Test
    void countsEmptyValueAsFailure() throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            LoadRunner runner = new LoadRunner(target, SET);
            assertThat(measure(runner, target, closedLoop(Workload.GET, 4)).failures()).isZero();
            for (var entry : db.raw().scan(KeyRange.ALL)) {
                db.raw().put(entry.key(), Bytes.EMPTY);
            }
            LoadResult result = measure(runner, target, closedLoop(Workload.GET, 4));

            assertThat(result.operations()).isZero();
            assertThat(result.failures()).isPositive();
        }
    }

    @Test
    void countsIncompleteScanAsFailure() throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            LoadRunner runner = new LoadRunner(target, SET);
            assertThat(measure(runner, target, closedLoop(Workload.SCAN, 4)).failures()).isZero();
            db.raw().delete(Bytes.utf8("bench-0000000042"));
            LoadResult result = measure(runner, target, closedLoop(Workload.SCAN, 4));

            assertThat(result.operations()).isZero();
            assertThat(result.failures()).isPositive();
        }
    }

    @Test
    void runsAtAFixedRate() throws Exception {
        WarmUp none = new WarmUp(Duration.ZERO, Duration.ZERO);
        LoadOptions options = new LoadOptions(Workload.PUT, 16, 200, none, Duration.ofMillis(500));
        AtomicLong nanos = new AtomicLong();
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);

            LoadResult result =
                    new LoadRunner(target, SET)
                            .run(
                                    List.of(target),
                                    options,
                                    afterEachWindow(() -> nanos.addAndGet(125_000_000)),
                                    new Measurement(1, nanos::get));

            assertThat(result.failures()).isZero();
            // The schedule starts 5 ms after the measurement.
            assertThat(result.operations() + result.late()).isEqualTo(99);
        }
    }

    @Test
    void rejectsInFlightAboveKeyCount() {
        assertThatThrownBy(() -> run(closedLoop(Workload.PUT, 101)))
                .hasMessage("in-flight is 101; it must not exceed the key count, 100");
    }

    @ParameterizedTest
    @CsvSource({"0, 250", "249, 250", "250, 500", "251, 500", "749, 750", "750, 1100", "999, 1100"})
    void alignsWindowsAndMergesRemainderIntoLast(long passed, long end) {
        assertThat(LoadRunner.windowEnd(passed, 250, 1_100)).isEqualTo(end);
    }

    @Test
    void reportsPreloadProgress() throws Exception {
        List<Integer> written = new ArrayList<>();
        ProgressListener progress =
                new ProgressListener() {
                    @Override
                    public void preparing(Workload workload) {}

                    @Override
                    public void prepared(Workload workload, int keys, int total) {
                        assertThat(total).isEqualTo(SET.keys());
                        written.add(keys);
                    }

                    @Override
                    public void running(
                            LoadOptions options,
                            boolean measured,
                            Duration since,
                            double perSecond) {}
                };
        try (FlareDb db = open()) {
            new LoadRunner(new FlareDbTarget(db), SET).run(closedLoop(Workload.CAS, 4), progress);
        }

        assertThat(written).isSorted().startsWith(0).contains(50);
    }

    private LoadResult run(LoadOptions options) throws Exception {
        try (FlareDb db = open()) {
            Target target = new FlareDbTarget(db);
            return measure(new LoadRunner(target, SET), target, options);
        }
    }

    /** Keeps the measurement open until it has recorded some operations, however slow they are. */
    private static LoadResult measure(LoadRunner runner, Target target, LoadOptions options)
            throws InterruptedException {
        Measurement measurement = new Measurement(1, System::nanoTime);
        Callable<Boolean> hasOperations =
                () -> {
                    LoadResult soFar =
                            measurement.result(
                                    options,
                                    Duration.ZERO,
                                    true,
                                    options.duration(),
                                    CpuTime.UNKNOWN,
                                    LongStream.empty());
                    return soFar.operations() + soFar.failures() > options.inFlight();
                };
        return runner.run(
                List.of(target),
                options,
                afterEachWindow(() -> await().pollInSameThread().until(hasOperations)),
                measurement);
    }

    /** Runs an action on the measuring thread, and so delays the end of the measurement. */
    private static ProgressListener afterEachWindow(Runnable action) {
        return new ProgressListener() {
            @Override
            public void preparing(Workload workload) {}

            @Override
            public void prepared(Workload workload, int keys, int total) {}

            @Override
            public void running(
                    LoadOptions options, boolean measured, Duration since, double perSecond) {
                if (measured) {
                    action.run();
                }
            }
        };
    }

    private FlareDb open() {
        return FlareDb.openEmbedded(
                dataDir, FlareDbOptions.defaults().withTimeout(Duration.ofMinutes(1)));
    }

    private static LoadOptions closedLoop(Workload workload, int inFlight) {
        return new LoadOptions(workload, inFlight, 0, SHORT, Duration.ofMillis(400));
    }
}
