package io.flaredb.server.transaction;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.PreparedPart;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class LockWaitQueueTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Duration FOREVER = Duration.ofHours(1);

    private final ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
    private final List<String> started = new CopyOnWriteArrayList<>();
    private final Command.Prepare holder = reader();
    private TransactionTable table;

    @BeforeEach
    void lockTheKey(@TempDir Path directory) {
        try (StorageEngine engine =
                StorageEngine.open(directory, new StorageOptions(8 << 20, 1 << 20, 1 << 20))) {
            table = new TransactionTable(engine.replicas(), new RegionId(1));
        }
        table.add(new PreparedPart(holder, List.of(0L), Footprint.of(holder)));
    }

    @AfterEach
    void stop() {
        thread.shutdownNow();
    }

    private static Command.Prepare reader() {
        return new Command.Prepare(
                UUID.randomUUID(),
                KEY,
                new Command.CasBatch(List.of(new CasStep.Check(KEY, 0))),
                List.of(),
                false);
    }

    private LockWaitQueue queue(long maxBytes, Duration maxWait) {
        return new LockWaitQueue(
                thread,
                System::nanoTime,
                maxBytes,
                maxWait,
                new MetricGroup(new SimpleMeterRegistry()));
    }

    private CompletableFuture<Boolean> put(LockWaitQueue queue) {
        return queue.write(
                table,
                new Command.CasPut(KEY, Bytes.wrap(new byte[2_000])),
                WaitPolicy.DEFAULT,
                () -> CompletableFuture.completedFuture(started.add("put")));
    }

    private void release() {
        table.remove(table.parts().getFirst());
        table.committed();
    }

    @Test
    void newReaderDoesNotOvertakeAWaitingWrite() throws Exception {
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        put(queue);
        thread.submit(() -> {}).get();
        var reader =
                queue.write(
                        table,
                        reader(),
                        WaitPolicy.DEFAULT,
                        () -> CompletableFuture.completedFuture(started.add("reader")));
        release();
        reader.join();
        assertThat(started).containsExactly("put", "reader");
    }

    private CompletableFuture<Boolean> reserve(
            LockWaitQueue queue, long id, boolean mayWrite, boolean isCancelled) {
        var update =
                TransactionPriority.newBuilder()
                        .setTimestamp(id)
                        .setByArrival(true)
                        .setExclusive(true)
                        .setDurationMs(5_000);
        return queue.newReserver(table, update.build(), mayWrite, () -> isCancelled)
                .reserve(Footprint.reading(List.of(KEY)), 1);
    }

    private LockWaitQueue queueWithoutTime() {
        return new LockWaitQueue(
                thread, () -> 0, 1 << 20, FOREVER, new MetricGroup(new SimpleMeterRegistry()));
    }

    @Test
    void reservationWithoutWritePermissionIsShared() {
        LockWaitQueue queue = queueWithoutTime();
        reserve(queue, 1, false, false).join();

        assertThat(reserve(queue, 2, true, false)).succeedsWithin(FOREVER);
    }

    @Test
    void readWhoseClientHasGoneReservesNothing() {
        LockWaitQueue queue = queueWithoutTime();
        assertThat(reserve(queue, 1, true, true)).failsWithin(FOREVER);

        assertThat(reserve(queue, 2, true, false)).succeedsWithin(FOREVER);
    }

    @Test
    void repeatsAWriteThatTheStateMachineHasBlocked() {
        release();
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<Integer> write =
                queue(1 << 20, FOREVER)
                        .write(
                                table,
                                new Command.CasPut(KEY, KEY),
                                WaitPolicy.DEFAULT,
                                () ->
                                        attempts.incrementAndGet() < 3
                                                ? CompletableFuture.failedFuture(
                                                        new BlockedException())
                                                : CompletableFuture.completedFuture(
                                                        attempts.get()));
        assertThat(write.join()).isEqualTo(3);
    }

    @Test
    void rejectsAWriteThatWaitsTooLong() {
        assertThatThrownBy(put(queue(1 << 20, Duration.ofMillis(10)))::join)
                .hasCauseInstanceOf(BlockedException.class);
        assertThat(started).isEmpty();
    }

    @Test
    void rejectsAWriteBeyondTheMemoryBudget() {
        LockWaitQueue queue = queue(1, FOREVER);
        var first = put(queue);
        assertThatThrownBy(put(queue)::join).hasCauseInstanceOf(BlockedException.class);
        release();
        assertThat(first.join()).isTrue();
    }
}
