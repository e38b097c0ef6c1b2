package io.flaredb.server.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests the concurrency limit, cancellation and failure of checksum computations. */
class ChecksumWorkerTest {
    private static final RegionChecksum CHECKSUM = new RegionChecksum(7, 1, 2, 1L << 40);

    private final List<CompletableFuture<RegionChecksum>> inFlight = new ArrayList<>();
    private final List<BooleanSupplier> cancelled = new ArrayList<>();
    private final List<Throwable> fatal = new ArrayList<>();
    private final ChecksumWorker worker =
            new ChecksumWorker(
                    TaskScheduler.SYSTEM,
                    (region, range, stop, executor) -> {
                        CompletableFuture<RegionChecksum> checksum = new CompletableFuture<>();
                        inFlight.add(checksum);
                        cancelled.add(stop);
                        return checksum;
                    },
                    fatal::add);

    private CompletableFuture<RegionChecksum> start() {
        return worker.start(new RegionId(1), KeyRange.ALL);
    }

    @Test
    void rejectsChecksAboveTheConcurrencyLimit() {
        List<CompletableFuture<RegionChecksum>> running =
                Stream.generate(this::start).limit(ChecksumWorker.MAX_CONCURRENT).toList();

        assertThat(start().exceptionNow())
                .isInstanceOf(ConsistencyCheckException.class)
                .hasMessage("the store is already running 8 consistency checks; retry later");

        inFlight.getFirst().complete(CHECKSUM);
        assertThat(running.getFirst().join()).isEqualTo(CHECKSUM);
        assertThat(running.getLast()).isNotDone();
        assertThat(start()).isNotDone();
    }

    @Test
    void holdsBackgroundChecksDuringAComputationAndAfterALargeOne() {
        assertThat(worker.isBelowRateLimit()).isTrue();
        assertThat(start()).isNotDone();
        assertThat(worker.isBelowRateLimit()).isFalse();
        inFlight.getLast().complete(new RegionChecksum(7, 0, 0, 0));
        assertThat(worker.isBelowRateLimit()).isTrue();

        assertThat(start()).isNotDone();
        inFlight.getLast().complete(CHECKSUM); // a terabyte
        assertThat(worker.isBelowRateLimit()).isFalse();
    }

    @Test
    void releasesPermitAfterFailure() {
        for (int i = 0; i <= ChecksumWorker.MAX_CONCURRENT; i++) {
            CompletableFuture<RegionChecksum> failing = start();
            inFlight.getLast().completeExceptionally(new IllegalStateException("no"));
            assertThat(failing.exceptionNow()).isInstanceOf(IllegalStateException.class);
        }
        assertThat(fatal).isEmpty();
    }

    @Test
    void closeCancelsRunningChecksAndRejectsNewOnes() {
        CompletableFuture<RegionChecksum> running = start();
        assertThat(cancelled.getFirst().getAsBoolean()).isFalse();

        worker.close();
        assertThat(cancelled.getFirst().getAsBoolean()).isTrue();
        inFlight.getFirst().completeExceptionally(new CancellationException());

        assertThat(List.of(running, start()))
                .allSatisfy(result ->
                        assertThat(result.exceptionNow())
                                .isInstanceOf(ConsistencyCheckException.class)
                                .hasMessage("the store is stopping"));
        assertThat(inFlight).hasSize(1);
    }

    @Test
    void reportsCorruptionAsFatal() {
        CompletableFuture<RegionChecksum> running = start();
        DataCorruptionException corruption = new DataCorruptionException("corrupt", null);

        inFlight.getFirst().completeExceptionally(corruption);

        assertThat(running.exceptionNow()).isSameAs(corruption);
        assertThat(fatal).containsExactly(corruption);
    }

    @Test
    void threadCreationFailureFailsOnlyTheCheck() {
        ChecksumWorker noThreads =
                new ChecksumWorker(
                        TaskScheduler.SYSTEM,
                        (region, range, stop, executor) -> {
                            throw new InternalError("unable to create native thread");
                        },
                        fatal::add);
        for (int i = 0; i <= ChecksumWorker.MAX_CONCURRENT; i++) {
            assertThat(noThreads.start(new RegionId(1), KeyRange.ALL).exceptionNow())
                    .isInstanceOf(ConsistencyCheckException.class)
                    .hasMessageContaining("unable to create native thread");
        }
        assertThat(fatal).isEmpty();
    }
}
