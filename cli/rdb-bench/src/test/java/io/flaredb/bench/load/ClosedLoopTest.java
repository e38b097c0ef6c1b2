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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ClosedLoopTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final int IN_FLIGHT = 3;
    private static final KeySpace KEYS = new KeySpace(new DataSet(100, 4, 8, 1));
    private static final LoadOptions OPTIONS =
            new LoadOptions(
                    Workload.PUT,
                    IN_FLIGHT,
                    0,
                    new WarmUp(Duration.ZERO, Duration.ZERO),
                    Duration.ofSeconds(1));

    private final List<ManualTarget> clients = List.of(new ManualTarget(), new ManualTarget());
    private final Measurement measurement = new Measurement(clients.size(), System::nanoTime);
    private final ClosedLoop loop =
            new ClosedLoop(
                    IntStream.range(0, IN_FLIGHT)
                            .mapToObj(i ->
                                    new Slot(
                                            clients,
                                            KEYS,
                                            new CoordinationLoad(),
                                            Workload.PUT,
                                            i,
                                            IN_FLIGHT,
                                            new SplittableRandom(i)))
                            .toList(),
                    measurement);

    @Test
    void countsFailuresThatCompleteAfterMeasurement() throws Exception {
        LoadResult result = runWithLateCompletion(ManualTarget::fail);

        assertThat(result.failures()).isEqualTo(IN_FLIGHT);
        assertThat(result.firstFailure()).contains("an outage");
        assertThat(result.operations()).isZero();
    }

    @Test
    void countsLateResponseInLatencyButNotThroughput() throws Exception {
        LoadResult result = runWithLateCompletion(ManualTarget::release);

        assertThat(result.operations()).isZero();
        assertThat(result.late()).isEqualTo(IN_FLIGHT);
        assertThat(result.latencies().max()).isPositive();
    }

    @Test
    void distributesOperationsAcrossClientsAndMergesResults() throws Exception {
        LoadResult result = runWithLateCompletion(ManualTarget::release);

        assertThat(clients).extracting(ManualTarget::begun).containsExactly(2, 1);
        assertThat(result.operations() + result.late()).isEqualTo(IN_FLIGHT);
    }

    /**
     * Ends the loop while all operations are in flight, then completes them with {@code complete}.
     */
    private LoadResult runWithLateCompletion(Consumer<ManualTarget> complete) throws Exception {
        loop.start();
        await().atMost(DEADLINE).until(() -> begun() == IN_FLIGHT);
        loop.measure(System.nanoTime());
        CompletableFuture<Void> end =
                CompletableFuture.runAsync(this::end, Thread.ofPlatform()::start);
        await().atMost(DEADLINE).until(loop::isOver);
        clients.forEach(complete);
        end.get(DEADLINE.toSeconds(), TimeUnit.SECONDS);

        assertThat(begun()).isEqualTo(IN_FLIGHT);
        return measurement.result(
                OPTIONS,
                Duration.ZERO,
                true,
                Duration.ofSeconds(1),
                CpuTime.UNKNOWN,
                loop.notSentNanos());
    }

    private int begun() {
        return clients.stream().mapToInt(ManualTarget::begun).sum();
    }

    private void end() {
        try {
            loop.end();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
