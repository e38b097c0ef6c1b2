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
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class LockWaitQueueTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Duration FOREVER = Duration.ofHours(1);

    private final ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
    private final List<String> started = new CopyOnWriteArrayList<>();
    private final Command.Prepare holder = reader();
    private final AtomicLong nowNanos = new AtomicLong();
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
        return put(queue, "");
    }

    private CompletableFuture<Boolean> put(LockWaitQueue queue, String user) {
        return queue.write(
                table,
                new Command.CasPut(KEY, Bytes.wrap(new byte[2_000]), ExpiryChange.KEEP),
                WaitPolicy.DEFAULT,
                user,
                null,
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
                        "",
                        null,
                        () -> CompletableFuture.completedFuture(started.add("reader")));
        release();
        reader.join();
        assertThat(started).containsExactly("put", "reader");
    }

    private static TransactionPriority.Builder transaction(long timestamp) {
        return TransactionPriority.newBuilder()
                .setTimestamp(timestamp)
                .setExclusive(true)
                .setDurationMs(5_000);
    }

    private static TransactionPriority.Builder update(long id) {
        return transaction(id).setByArrival(true);
    }

    /** Only the user "reader" lacks the write permission. */
    private CompletableFuture<?> reserve(
            LockWaitQueue queue, String user, TransactionPriority.Builder priority, Bytes key) {
        var read =
                queue.beginRead(
                        priority.build(), user, !user.equals("reader"), () -> false, () -> {});
        return afterPass(queue.reserve(table, read, Footprint.reading(List.of(key)), 1));
    }

    /** The first task of a request schedules a second, which runs the pass. */
    private <T> T afterPass(T request) {
        for (int i = 0; i < 2; i++) {
            CompletableFuture.runAsync(() -> {}, thread).join();
        }
        return request;
    }

    private LockWaitQueue queueWithManualTime() {
        return queueWithManualTime(FOREVER);
    }

    private LockWaitQueue queueWithManualTime(Duration maxWait) {
        return new LockWaitQueue(
                thread,
                nowNanos::get,
                1 << 20,
                maxWait,
                new MetricGroup(new SimpleMeterRegistry()));
    }

    private CompletableFuture<Boolean> writeOfUpdate(
            LockWaitQueue queue, String user, long id, @Nullable Duration timeout) {
        return afterPass(
                queue.writeReserved(
                        table,
                        new Command.CasPut(KEY, KEY, ExpiryChange.KEEP),
                        id,
                        user,
                        timeout,
                        () -> CompletableFuture.completedFuture(started.add(user))));
    }

    @Test
    void reservationWithoutWritePermissionIsShared() {
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "reader", transaction(1), KEY).join();

        assertThat(reserve(queue, "ann", transaction(2), KEY)).isCompleted();
    }

    @Test
    void readWhoseClientHasGoneReservesNothing() {
        LockWaitQueue queue = queueWithManualTime();
        var gone = queue.beginRead(update(1).build(), "ann", true, () -> true, () -> {});
        assertThat(queue.reserve(table, gone, Footprint.reading(List.of(KEY)), 1))
                .failsWithin(FOREVER);

        assertThat(reserve(queue, "ann", update(2), KEY)).isCompleted();
    }

    @Test
    void readerCannotSendUpdatesBehindAllTransactions() {
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "reader", transaction(Long.MAX_VALUE), KEY).join();
        reserve(queue, "ann", update(1), KEY).join();

        assertThat(reserve(queue, "bob", transaction(5), KEY)).isNotDone();
    }

    @Test
    void updateAndReaderCannotStarveEachOther() {
        release();
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "ann", update(1), KEY).join();
        assertThat(reserve(queue, "reader", transaction(5), KEY)).isCompleted();
        var write = writeOfUpdate(queue, "ann", 1, null);
        assertThat(write).isNotDone();

        nowNanos.set(ReadReservations.MAX_SHARED.toNanos());
        assertThat(write).succeedsWithin(FOREVER);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void transactionThatKeepsReadingDelaysAReadForALimitedTime(boolean isUpdate) {
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "ann", transaction(1), KEY).join();
        var read = reserve(queue, "bob", transaction(2).setByArrival(isUpdate), KEY);

        nowNanos.set(ReadReservations.MAX_EXCLUSIVE.toNanos() - 1);
        reserve(queue, "ann", transaction(1), Bytes.utf8("other")).join();
        assertThat(read).isNotDone();

        nowNanos.incrementAndGet();
        reserve(queue, "ann", transaction(1), KEY).join();
        assertThat(read).isCompleted();
    }

    @Test
    void readThatHasWaitedLongLeavesTheNextHolderItsFullTime() {
        LockWaitQueue queue = queueWithManualTime();
        long turnNanos = ReadReservations.MAX_EXCLUSIVE.toNanos();
        reserve(queue, "ann", transaction(1), KEY).join();
        var second = reserve(queue, "bob", transaction(2), KEY);
        var third = reserve(queue, "eve", transaction(3), KEY);
        nowNanos.set(turnNanos);
        second.join();

        nowNanos.set(2 * turnNanos - 1);
        reserve(queue, "bob", transaction(2), Bytes.utf8("other")).join();
        assertThat(third).isNotDone();
    }

    @Test
    void userWhoGuessesATimestampCannotEndOrUseItsReservation() {
        release();
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "ann", transaction(5), KEY).join();

        queue.release(table, 5, "reader", List.of());
        reserve(queue, "reader", transaction(5).setDurationMs(1), Bytes.utf8("other")).join();
        nowNanos.set(Duration.ofSeconds(1).toNanos());

        assertThat(writeOfUpdate(queue, "bob", 5, null)).isNotDone();
        assertThat(writeOfUpdate(queue, "ann", 5, null)).succeedsWithin(FOREVER);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void userCannotExhaustTheReservationsOfOthers(boolean exclusive) {
        LockWaitQueue queue = queueWithManualTime();
        for (int id = 1; id <= 1_000; id++) {
            var _ = reserve(queue, "bob", update(id).setExclusive(exclusive), Bytes.utf8("other"));
        }

        reserve(queue, "ann", update(1_001), KEY).join();

        assertThat(queue.isReserved(table, KEY)).isTrue();
    }

    @Test
    void writeBehindAReservationIsRejectedBeforeItsCallerTimesOut() {
        release();
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "ann", update(1), KEY).join();
        var write = writeOfUpdate(queue, "bob", 2, Duration.ofSeconds(1));
        assertThat(write).isNotDone();

        nowNanos.set(Duration.ofMillis(900).toNanos());
        assertThatThrownBy(write::join).hasMessageContaining("[key_reserved]");
        writeOfUpdate(queue, "ann", 1, null).join();
        assertThat(afterPass(started)).containsExactly("ann");
    }

    @Test
    void repeatsAWriteThatTheStateMachineHasBlocked() {
        release();
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<Integer> write =
                queue(1 << 20, FOREVER)
                        .write(
                                table,
                                new Command.CasPut(KEY, KEY, ExpiryChange.KEEP),
                                WaitPolicy.DEFAULT,
                                "",
                                null,
                                () ->
                                        attempts.incrementAndGet() < 3
                                                ? CompletableFuture.failedFuture(
                                                        new BlockedException(
                                                                RejectionReason.LOG_ENTRY_FULL))
                                                : CompletableFuture.completedFuture(
                                                        attempts.get()));
        assertThat(write.join()).isEqualTo(3);
    }

    /** Adds each attempt to {@code attempts}, where the test decides its outcome. */
    private CompletableFuture<Boolean> changeExpiry(
            LockWaitQueue queue, String key, Queue<CompletableFuture<Boolean>> attempts) {
        return changeExpiry(queue, key, null, attempts);
    }

    private CompletableFuture<Boolean> changeExpiry(
            LockWaitQueue queue,
            String key,
            @Nullable Duration timeout,
            Queue<CompletableFuture<Boolean>> attempts) {
        return afterPass(
                queue.write(
                        table,
                        new Command.CasExpire(Bytes.utf8(key), ExpiryChange.CLEAR),
                        WaitPolicy.DEFAULT,
                        "",
                        timeout,
                        () -> {
                            CompletableFuture<Boolean> attempt = new CompletableFuture<>();
                            started.add(key);
                            attempts.add(attempt);
                            return attempt;
                        }));
    }

    private void defer(CompletableFuture<Boolean> attempt) {
        afterPass(
                attempt.completeExceptionally(
                        new BlockedException(RejectionReason.LOG_ENTRY_FULL)));
    }

    @Test
    void newExpiryChangeDoesNotOvertakeADeferredOne() {
        LockWaitQueue queue = queueWithManualTime();
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, "old", attempts);
        defer(attempts.remove());
        defer(attempts.remove());
        started.clear();

        changeExpiry(queue, "new", attempts);
        assertThat(started).isEmpty();
        defer(attempts.remove());
        assertThat(started).containsExactly("old", "new");
    }

    @Test
    void deferredExpiryChangeKeepsItsPlaceUnlessItsKeyIsLocked() {
        release();
        LockWaitQueue queue = queueWithManualTime(LockWaitQueue.MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        var change = changeExpiry(queue, KEY.utf8(), attempts);
        defer(attempts.remove());

        nowNanos.addAndGet(2 * LockWaitQueue.MAX_WAIT.toNanos());
        defer(attempts.remove());
        assertThat(change).isNotDone();

        table.add(new PreparedPart(holder, List.of(0L), Footprint.of(holder)));
        defer(attempts.remove());
        nowNanos.addAndGet(2 * LockWaitQueue.MAX_WAIT.toNanos());
        assertThatThrownBy(change::join).hasMessageEndingWith("[key_locked]");
    }

    @Test
    void expiryChangeWaitsBehindDeferredOnesUntilItsCallersTimeout() {
        LockWaitQueue queue = queueWithManualTime(LockWaitQueue.MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, "old", attempts);
        defer(attempts.remove());
        defer(attempts.remove());
        var patient = changeExpiry(queue, "patient", attempts);
        var hurried = changeExpiry(queue, "hurried", Duration.ofSeconds(5), attempts);

        nowNanos.addAndGet(Duration.ofSeconds(5).toNanos());

        assertThatThrownBy(hurried::join).hasMessageEndingWith("[log_entry_full]");
        afterPass(attempts.remove().complete(true));
        attempts.remove().complete(true);
        assertThat(patient.join()).isTrue();
    }

    @Test
    void expiryChangesBeyondTheLimitOfDeferredOnesAreRejectedAtOnce() {
        LockWaitQueue queue = queue(64 << 20, FOREVER);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, "old", attempts);
        defer(attempts.remove());
        defer(attempts.remove());

        var changes =
                Stream.generate(() -> changeExpiry(queue, "new", attempts))
                        .limit(RegionWaitQueue.MAX_DEFERRED)
                        .toList();

        assertThat(changes)
                .filteredOn(CompletableFuture::isDone)
                .containsExactly(changes.getLast());
        assertThatThrownBy(changes.getLast()::join).hasMessageEndingWith("[log_entry_full]");
    }

    @Test
    void expiryChangeThatARestoreBlocksIsRejectedAfterTheMaximumWait() {
        LockWaitQueue queue = queueWithManualTime(LockWaitQueue.MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        var change = changeExpiry(queue, "a", attempts);
        var restoring = new BlockedException(RejectionReason.RESTORE);
        afterPass(attempts.remove().completeExceptionally(restoring));

        nowNanos.addAndGet(2 * LockWaitQueue.MAX_WAIT.toNanos());
        afterPass(attempts.remove().completeExceptionally(restoring));

        assertThat(change).isDone();
        assertThatThrownBy(change::join).hasMessageEndingWith("[restore]");
    }

    @Test
    void transactionBehindAWaitingWriteIsNotToldOfALock() {
        release();
        LockWaitQueue queue = queueWithManualTime(LockWaitQueue.MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, KEY.utf8(), attempts);
        defer(attempts.remove());
        var transaction =
                afterPass(
                        queue.write(
                                table,
                                reader(),
                                WaitPolicy.DEFAULT,
                                "",
                                null,
                                CompletableFuture<Boolean>::new));

        nowNanos.addAndGet(2 * LockWaitQueue.MAX_WAIT.toNanos());

        assertThatThrownBy(transaction::join).hasMessageEndingWith("[key_reserved]");
    }

    @Test
    void readThatWaitsForAReservationLearnsOfAShutdown() {
        LockWaitQueue queue = queueWithManualTime();
        reserve(queue, "", transaction(1), KEY);
        var waiting = reserve(queue, "", transaction(2), KEY);

        thread.shutdown();

        assertThatThrownBy(waiting::join).hasMessageEndingWith("[shutting_down]");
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

    @Test
    void waitingWritesOfOneUserLeaveMemoryForAnother() {
        LockWaitQueue queue = queue(100_000, FOREVER);
        assertThat(Stream.generate(() -> put(queue, "ann")).limit(100).toList().getLast())
                .isCompletedExceptionally();

        var other = put(queue, "bob");
        release();

        assertThat(other.join()).isTrue();
    }
}
