package io.flaredb.server.contention;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.PreparedPart;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionException;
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
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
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
    private static final Duration MAX_WAIT = Duration.ofMillis(500);
    private static final Duration FOREVER = Duration.ofHours(1);

    private final ManualThread thread = new ManualThread();
    private final List<String> started = new CopyOnWriteArrayList<>();
    private final Command.Prepare holder = reader();
    private final WaitQueues queues = new WaitQueues(thread, thread::nanoTime);
    private final MetricGroup metrics = new MetricGroup(new SimpleMeterRegistry());
    private final KeyReservations reservations = new KeyReservations(queues, 1 << 19, metrics);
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
        return new LockWaitQueue(queues, new FinishBatcher(queues), maxBytes, maxWait, metrics);
    }

    /** Like the write pipeline, it parks a write if it must wait or has been blocked. */
    private <R> CompletableFuture<R> write(
            LockWaitQueue queue,
            Command command,
            WaitPolicy policy,
            String user,
            @Nullable Duration timeout,
            Supplier<CompletableFuture<R>> attempt) {
        Supplier<CompletableFuture<R>> parked =
                () ->
                        queue.run(
                                self ->
                                        queue.newWaiter(
                                                table, command, policy, user, timeout, self),
                                attempt);
        return queue.mustWait(table, command, policy)
                ? parked.get()
                : attempt.get().exceptionallyCompose(_ -> parked.get());
    }

    private CompletableFuture<Boolean> put(LockWaitQueue queue) {
        return put(queue, "");
    }

    private CompletableFuture<Boolean> put(LockWaitQueue queue, String user) {
        return write(
                queue,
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
                write(
                        queue,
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
            String user, TransactionPriority.Builder priority, Bytes key) {
        var read =
                reservations.beginRead(
                        priority.build(), user, !user.equals("reader"), () -> false, () -> {});
        return afterPass(reservations.reserve(table, read, Footprint.reading(List.of(key)), 1));
    }

    private <T> T afterPass(T request) {
        thread.settle();
        return request;
    }

    private CompletableFuture<Boolean> writeOfUpdate(
            LockWaitQueue queue, String user, long id, @Nullable Duration timeout) {
        Command put = new Command.CasPut(KEY, KEY, ExpiryChange.KEEP);
        WaitPolicy policy = reservations.policyOf(table, put, id, user);
        return afterPass(
                write(
                                queue,
                                put,
                                policy,
                                user,
                                timeout,
                                () -> CompletableFuture.completedFuture(started.add(user)))
                        .whenComplete((_, _) -> reservations.release(table, id, user, List.of())));
    }

    @Test
    void reservationWithoutWritePermissionIsShared() {
        reserve("reader", transaction(1), KEY).join();

        assertThat(reserve("ann", transaction(2), KEY)).isCompleted();
    }

    @Test
    void readWhoseClientHasGoneReservesNothing() {
        var gone = reservations.beginRead(update(1).build(), "ann", true, () -> true, () -> {});
        assertThat(reservations.reserve(table, gone, Footprint.reading(List.of(KEY)), 1))
                .failsWithin(FOREVER);

        assertThat(reserve("ann", update(2), KEY)).isCompleted();
    }

    @Test
    void readerCannotSendUpdatesBehindAllTransactions() {
        reserve("reader", transaction(Long.MAX_VALUE), KEY).join();
        reserve("ann", update(1), KEY).join();

        assertThat(reserve("bob", transaction(5), KEY)).isNotDone();
    }

    @Test
    void updateAndReaderCannotStarveEachOther() {
        release();
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", update(1), KEY).join();
        assertThat(reserve("reader", transaction(5), KEY)).isCompleted();
        var write = writeOfUpdate(queue, "ann", 1, null);
        assertThat(write).isNotDone();

        thread.advanceTo(ReadReservations.MAX_SHARED.toNanos());
        assertThat(write).succeedsWithin(FOREVER);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void transactionThatKeepsReadingDelaysAReadForALimitedTime(boolean isUpdate) {
        reserve("ann", transaction(1), KEY).join();
        var read = reserve("bob", transaction(2).setByArrival(isUpdate), KEY);

        thread.advanceTo(ReadReservations.MAX_EXCLUSIVE.toNanos() - 1);
        reserve("ann", transaction(1), Bytes.utf8("other")).join();
        assertThat(read).isNotDone();

        thread.advance(1);
        reserve("ann", transaction(1), KEY).join();
        assertThat(read).isCompleted();
    }

    @Test
    void readThatHasWaitedLongLeavesTheNextHolderItsFullTime() {
        long turnNanos = ReadReservations.MAX_EXCLUSIVE.toNanos();
        reserve("ann", transaction(1), KEY).join();
        var second = reserve("bob", transaction(2), KEY);
        var third = reserve("eve", transaction(3), KEY);
        thread.advanceTo(turnNanos);
        second.join();

        thread.advanceTo(2 * turnNanos - 1);
        reserve("bob", transaction(2), Bytes.utf8("other")).join();
        assertThat(third).isNotDone();
    }

    @Test
    void userWhoGuessesATimestampCannotEndOrUseItsReservation() {
        release();
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", transaction(5), KEY).join();

        reservations.release(table, 5, "reader", List.of());
        reserve("reader", transaction(5).setDurationMs(1), Bytes.utf8("other")).join();
        thread.advanceTo(Duration.ofSeconds(1).toNanos());

        assertThat(writeOfUpdate(queue, "bob", 5, null)).isNotDone();
        assertThat(writeOfUpdate(queue, "ann", 5, null)).succeedsWithin(FOREVER);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void userCannotExhaustTheReservationsOfOthers(boolean exclusive) {
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        for (int id = 1; id <= 1_000; id++) {
            var _ = reserve("bob", update(id).setExclusive(exclusive), Bytes.utf8("other"));
        }

        reserve("ann", update(1_001), KEY).join();

        assertThat(queue.isReserved(table, KEY)).isTrue();
    }

    @Test
    void writeBehindAReservationIsRejectedBeforeItsCallerTimesOut() {
        release();
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", update(1), KEY).join();
        var write = writeOfUpdate(queue, "bob", 2, Duration.ofSeconds(1));
        assertThat(write).isNotDone();

        thread.advanceTo(Duration.ofMillis(900).toNanos());
        assertThatThrownBy(write::join).hasMessageContaining("[key_reserved]");
        writeOfUpdate(queue, "ann", 1, null).join();
        assertThat(afterPass(started)).containsExactly("ann");
    }

    @Test
    void repeatsAWriteThatTheStateMachineHasBlocked() {
        release();
        AtomicInteger attempts = new AtomicInteger();
        CompletableFuture<Integer> write =
                write(
                        queue(1 << 20, FOREVER),
                        new Command.CasPut(KEY, KEY, ExpiryChange.KEEP),
                        WaitPolicy.DEFAULT,
                        "",
                        null,
                        () ->
                                attempts.incrementAndGet() < 3
                                        ? CompletableFuture.failedFuture(
                                                new BlockedException(
                                                        RejectionReason.LOG_ENTRY_FULL))
                                        : CompletableFuture.completedFuture(attempts.get()));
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
                write(
                        queue,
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
        LockWaitQueue queue = queue(1 << 20, FOREVER);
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
        LockWaitQueue queue = queue(1 << 20, MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        var change = changeExpiry(queue, KEY.utf8(), attempts);
        defer(attempts.remove());

        thread.advance(2 * MAX_WAIT.toNanos());
        defer(attempts.remove());
        assertThat(change).isNotDone();

        table.add(new PreparedPart(holder, List.of(0L), Footprint.of(holder)));
        defer(attempts.remove());
        thread.advance(2 * MAX_WAIT.toNanos());
        assertThatThrownBy(change::join).hasMessageEndingWith("[key_locked]");
    }

    @Test
    void expiryChangeWaitsBehindDeferredOnesUntilItsCallersTimeout() {
        LockWaitQueue queue = queue(1 << 20, MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, "old", attempts);
        defer(attempts.remove());
        defer(attempts.remove());
        var patient = changeExpiry(queue, "patient", attempts);
        var hurried = changeExpiry(queue, "hurried", Duration.ofSeconds(5), attempts);

        thread.advance(Duration.ofSeconds(5).toNanos());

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
        LockWaitQueue queue = queue(1 << 20, MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        var change = changeExpiry(queue, "a", attempts);
        var restoring = new BlockedException(RejectionReason.RESTORE);
        afterPass(attempts.remove().completeExceptionally(restoring));

        thread.advance(2 * MAX_WAIT.toNanos());
        afterPass(attempts.remove().completeExceptionally(restoring));

        assertThat(change).isDone();
        assertThatThrownBy(change::join).hasMessageEndingWith("[restore]");
    }

    @Test
    void transactionBehindAWaitingWriteIsNotToldOfALock() {
        release();
        LockWaitQueue queue = queue(1 << 20, MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, KEY.utf8(), attempts);
        defer(attempts.remove());
        var transaction =
                afterPass(
                        write(
                                queue,
                                reader(),
                                WaitPolicy.DEFAULT,
                                "",
                                null,
                                CompletableFuture<Boolean>::new));

        thread.advance(2 * MAX_WAIT.toNanos());

        assertThatThrownBy(transaction::join).hasMessageEndingWith("[key_reserved]");
    }

    @Test
    void readThatWaitsForAReservationLearnsOfAShutdown() {
        reserve("", transaction(1), KEY);
        var waiting = reserve("", transaction(2), KEY);

        queues.close();

        assertThatThrownBy(waiting::join).hasMessageEndingWith("[shutting_down]");
    }

    @Test
    void rejectsAWriteThatWaitsTooLong() {
        var write = put(queue(1 << 20, MAX_WAIT));
        thread.advance(MAX_WAIT.toNanos() - 1);
        assertThat(write).isNotDone();

        thread.advance(1);

        assertThatThrownBy(write::join).hasCauseInstanceOf(BlockedException.class);
        assertThat(started).isEmpty();
    }

    @Test
    void waitingWriteWakesTheThreadOnlyAtItsDeadline() {
        var write = afterPass(put(queue(1 << 20, MAX_WAIT)));

        assertThat(thread.timerDelays()).containsExactly(MAX_WAIT);

        release();
        write.join();
        thread.settle();
        assertThat(thread.timerDelays()).isEmpty();
    }

    @Test
    void unusedReservationExpires() {
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", transaction(1).setDurationMs(100), KEY).join();

        thread.advance(Duration.ofMillis(100).toNanos());

        assertThat(queue.isInUse(table)).isFalse();
    }

    @Test
    void readIsRejectedAfterItsMaximumWait() {
        reserve("ann", transaction(1), KEY).join();
        var read = reserve("bob", transaction(2).setMaxWaitMs(100), KEY);

        thread.advance(Duration.ofMillis(100).toNanos());

        assertThatThrownBy(read::join).hasMessageEndingWith("[key_reserved]");
    }

    @Test
    void sharedReadFollowsTheCoolDownOfAWriteThatAReaderHasDelayed() {
        release();
        reserve("reader", transaction(1), KEY).join();
        var write = put(queue(1 << 20, FOREVER));
        thread.advance(100);
        reservations.release(table, 1, "reader", List.of());
        write.join();
        thread.advance(1);
        var read = reserve("reader", transaction(2), KEY);

        thread.advance(98);
        assertThat(read).isNotDone();
        thread.advance(1);
        assertThat(read).isCompleted();
    }

    @Test
    void prepareThatHoldsOtherLocksFailsAsSoonAsItsKeyIsReserved() {
        Command prepare =
                new Command.Prepare(
                        UUID.randomUUID(),
                        KEY,
                        new Command.CasBatch(List.of(new CasStep.Remove(KEY))),
                        List.of(),
                        false);
        WaitPolicy policy = CommitPriority.NONE.policy(WaitPolicy.HeldLocks.LOWER_KEYS, "");
        var waiting =
                afterPass(
                        write(
                                queue(1 << 20, FOREVER),
                                prepare,
                                policy,
                                "",
                                null,
                                CompletableFuture<Boolean>::new));
        assertThat(waiting).isNotDone();

        reserve("ann", transaction(1), KEY).join();

        assertThat(waiting).isDone();
        assertThatThrownBy(waiting::join).hasCauseInstanceOf(ReservedException.class);
    }

    @Test
    void waitingWriteLearnsOfAShutdown() {
        var write = afterPass(put(queue(1 << 20, FOREVER)));

        queues.close();

        assertThatThrownBy(write::join).hasMessageEndingWith("[shutting_down]");
    }

    @Test
    void endOfAPrepareLeavesTheReservationOfTheNextRun() {
        release();
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", transaction(5), KEY).join();
        var conflict = new CompletableFuture<Boolean>();
        var policy = new CommitPriority(5, false).policy(WaitPolicy.HeldLocks.NONE, "ann");
        afterPass(write(queue, reader(), policy, "ann", null, () -> conflict))
                .thenRun(() -> reserve("ann", transaction(5), KEY).join());

        afterPass(conflict.complete(true));

        assertThat(queue.isReserved(table, KEY)).isTrue();
    }

    @Test
    void reservationEndsWithAPrepareThatHoldsNoLock() {
        release();
        LockWaitQueue queue = queue(1 << 20, FOREVER);
        reserve("ann", transaction(5), KEY).join();
        var policy = new CommitPriority(5, false).policy(WaitPolicy.HeldLocks.NONE, "ann");

        afterPass(
                write(
                        queue,
                        reader(),
                        policy,
                        "ann",
                        null,
                        () -> CompletableFuture.completedFuture(true)));

        assertThat(queue.isReserved(table, KEY)).isFalse();
    }

    @Test
    void waitForARoundDoesNotCountTowardsTheMaximumWait() {
        release();
        LockWaitQueue queue = queue(1 << 20, MAX_WAIT);
        Queue<CompletableFuture<Boolean>> attempts = new ConcurrentLinkedQueue<>();
        changeExpiry(queue, "old", attempts);
        defer(attempts.remove());
        defer(attempts.remove());
        var change = changeExpiry(queue, KEY.utf8(), attempts);
        thread.advance(MAX_WAIT.toNanos() - 1);

        table.add(new PreparedPart(holder, List.of(0L), Footprint.of(holder)));
        thread.advance(1);

        assertThat(change).isNotDone();
    }

    @Test
    void readThatWaitsForAReservationFailsWhenTheTenureEnds(@TempDir Path dataDir) {
        CompletableFuture<?> waiting;
        try (StoreNode node = StoreNode.open(dataDir, TestStores.DEFAULTS, _ -> {})) {
            node.join(
                    FakePdClient.ofKeysFrom(ByteString.EMPTY),
                    FakeClusterClient.of(node),
                    "127.0.0.1:1");
            node.start();
            assertThat(node.awaitLeaders(TestStores.DEADLINE)).isTrue();
            LeaderTenure tenure = node.regionOf(KEY).requireTenure();
            table = tenure.transactions();
            reserve("ann", transaction(1), KEY).join();
            var read =
                    reservations.beginRead(
                            tenure, transaction(2).build(), "bob", true, () -> false);
            waiting =
                    afterPass(
                            reservations.reserve(table, read, Footprint.reading(List.of(KEY)), 1));
            assertThat(waiting).isNotDone();
        }

        assertThatThrownBy(waiting::join).hasCauseInstanceOf(RegionException.class);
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
        LockWaitQueue queue = queue(50_000, FOREVER);
        assertThat(Stream.generate(() -> put(queue, "ann")).limit(100).toList().getLast())
                .isCompletedExceptionally();

        var other = put(queue, "bob");
        release();

        assertThat(other.join()).isTrue();
    }
}
