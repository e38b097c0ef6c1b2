package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class TransactionCommandsTest extends StateMachineFixture {
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes B = Bytes.utf8("b");
    private static final UUID FIRST = new UUID(0, 1);
    private static final UUID SECOND = new UUID(0, 2);
    private static final ClientRequestId REQUEST =
            new ClientRequestId(1, 1, 1, 1, ClientRequestId.NO_OWNER);
    private static final ApplyResult BLOCKED = new ApplyResult.Blocked(RejectionReason.KEY_LOCKED);
    private static final Command COMMIT =
            new Command.Decide(FIRST, new CommandResult.Committed(9), List.of(B));

    private ApplyResult log(RaftCommand command) {
        var entry = new KvStateMachine.CommittedEntry(engine.appliedIndex(REGION) + 1, command);
        return machine(engine).apply(List.of(entry), new RecordingAdmin()).getFirst();
    }

    private ApplyResult log(Command command) {
        return log(new RaftCommand.Write(command));
    }

    private ApplyResult logOnce(Command command) {
        return log(new RaftCommand.IdempotentWrite(REQUEST, 1, command));
    }

    private static Command prepare(UUID id, CasStep... steps) {
        return new Command.Prepare(id, A, new Command.CasBatch(List.of(steps)), List.of(), true);
    }

    private static Command lock(UUID id, KeyRange range) {
        return new Command.Prepare(id, A, new Command.CasBatch(List.of()), List.of(range), false);
    }

    private static CasStep put(Bytes key) {
        return new CasStep.Put(key, key, ExpiryChange.KEEP);
    }

    private TransactionTable table() {
        return machine(engine).transactions();
    }

    @Test
    void intentSurvivesARestartAndCommitsWithItsAnnouncedVersion() {
        assertThat(apply(prepare(FIRST, put(A))))
                .isEqualTo(new CommandResult.Prepared(true, List.of(0L), List.of(1L)));
        swap("b", 0, "raises the floor");
        apply(new Command.CompareAndDelete(B, 1));
        reopen();
        assertThat(engine.getVersioned(A)).isNull();
        assertThat(log(new Command.CasPut(A, B, ExpiryChange.KEEP))).isEqualTo(BLOCKED);

        apply(COMMIT);
        reopen();

        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(1, A, null));
        assertThat(table().stateOf(FIRST)).isEqualTo(TransactionTable.State.COMMITTED);
        apply(new Command.DeleteCommitRecords(List.of(FIRST)));
        reopen();
        assertThat(table().stateOf(FIRST)).isEqualTo(TransactionTable.State.ABSENT);
    }

    @Test
    void blockedWriteLeavesNoDeduplicationRecord() {
        apply(prepare(FIRST, put(A)));
        Command swap = new Command.CompareAndSwap(A, 1, B, ExpiryChange.KEEP);
        assertThat(logOnce(swap)).isEqualTo(BLOCKED);
        apply(COMMIT);
        assertThat(logOnce(swap))
                .isEqualTo(
                        new ApplyResult.Completed(
                                new DedupResult.Applied(new CommandResult.Swapped(2))));
    }

    @Test
    void readLocksAreSharedAndBlockWrites() {
        apply(prepare(FIRST, new CasStep.Check(A, 0)));
        apply(prepare(SECOND, new CasStep.Check(A, 0)));
        apply(new Command.Finish(FIRST, true));
        assertThat(log(new Command.CasIncrement(A, 1, ExpiryChange.KEEP))).isEqualTo(BLOCKED);
        assertThat(log(new Command.CasDelete(A))).isEqualTo(BLOCKED);
        assertThat(log(new Command.CasExpire(A, ExpiryChange.CLEAR))).isEqualTo(BLOCKED);
        assertThat(log(new Command.CasDeleteRange(KeyRange.ALL))).isEqualTo(BLOCKED);
        assertThat(log(new Command.RawPut(A, A))).isNotEqualTo(BLOCKED);
    }

    private static Command increment(UUID id, long delta) {
        return prepare(id, new CasStep.Increment(A, delta, ExpiryChange.KEEP));
    }

    @Test
    void preparedIncrementsShareTheirKeyAndCommitInAnyOrder() {
        UUID aborted = new UUID(0, 3);
        apply(increment(FIRST, 1));
        apply(increment(SECOND, 10));
        apply(increment(aborted, 100));
        reopen();
        apply(new Command.Finish(SECOND, true));
        apply(new Command.Finish(aborted, false));
        assertThat(table().blocks(Footprint.reading(List.of(A)))).isTrue();
        apply(COMMIT);

        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(2, Bytes.utf8("11"), null));
        assertThat(table().hasLocks()).isFalse();
    }

    @Test
    void incrementAndEveryOtherAccessExcludeEachOther() {
        for (Command other :
                List.of(
                        prepare(SECOND, put(A)),
                        prepare(SECOND, new CasStep.Check(A, 0)),
                        lock(SECOND, KeyRange.ALL),
                        increment(SECOND, 1L << 31),
                        prepare(SECOND, new CasStep.Increment(A, 1, ExpiryChange.CLEAR)))) {
            apply(increment(FIRST, 1));
            assertThat(log(other)).isEqualTo(BLOCKED);
            assertThat(log(new Command.CasIncrement(A, 1, ExpiryChange.KEEP))).isEqualTo(BLOCKED);
            apply(new Command.Finish(FIRST, false));
            apply(other);
            assertThat(log(increment(FIRST, 1))).isEqualTo(BLOCKED);
            apply(new Command.Finish(SECOND, false));
        }
    }

    @Test
    void preparedIncrementsCannotOverflowTogether() {
        for (long delta : new long[] {1, -1}) {
            long limit = delta > 0 ? Long.MAX_VALUE : Long.MIN_VALUE;
            apply(
                    new Command.CasPut(
                            A, Bytes.utf8(Long.toString(limit - delta)), ExpiryChange.KEEP));
            apply(increment(FIRST, delta));
            assertThat(log(increment(SECOND, delta))).isEqualTo(BLOCKED);
            apply(new Command.Finish(FIRST, true));

            assertThat(apply(increment(SECOND, delta)))
                    .isEqualTo(new CommandResult.IncrementFailed(A));
            assertThat(table().hasLocks()).isFalse();
        }
    }

    @Test
    void rangeLockAndWritesInTheRangeExcludeEachOther() {
        apply(lock(FIRST, new KeyRange(A, B)));
        assertThat(log(new Command.CasPut(A.next(), A, ExpiryChange.KEEP))).isEqualTo(BLOCKED);
        assertThat(log(new Command.CasDeleteRange(KeyRange.ALL))).isEqualTo(BLOCKED);
        apply(prepare(SECOND, put(B)));
        assertThat(log(lock(new UUID(0, 3), KeyRange.ALL))).isEqualTo(BLOCKED);
    }

    @Test
    void abortedTransactionCannotCommit() {
        apply(prepare(FIRST, put(A)));
        apply(new Command.Finish(FIRST, false));
        assertThat(logOnce(COMMIT))
                .isEqualTo(new ApplyResult.Blocked(RejectionReason.COMMIT_INTERRUPTED));
        assertThat(engine.getVersioned(A)).isNull();
    }

    @Test
    void fencedRequestCannotCommit() {
        apply(prepare(FIRST, put(A)));
        log(new RaftCommand.ResolveWrite(REQUEST, 1));
        logOnce(COMMIT);
        assertThat(table().stateOf(FIRST)).isEqualTo(TransactionTable.State.PENDING);
    }

    @Test
    void duplicatePrepareAfterTheCommitLocksNothing() {
        logOnce(prepare(FIRST, put(A)));
        apply(new Command.Finish(FIRST, true));
        assertThat(logOnce(prepare(FIRST, put(A))))
                .isEqualTo(
                        new ApplyResult.Completed(
                                new DedupResult.Duplicate(
                                        new CommandResult.Prepared(
                                                true, List.of(0L), List.of(1L)))));
        assertThat(table().hasLocks()).isFalse();
    }

    @Test
    void lockedKeyAcceptsNoNewReadersAndExpiresWithItsLastLock() {
        apply(new Command.CasPut(A, A, new ExpiryChange.After(10)));
        apply(prepare(FIRST, new CasStep.Check(A, 1)));
        apply(lock(SECOND, KeyRange.ALL));
        log(new RaftCommand.Stamped(100, new RaftCommand.Expire(List.of(A))));
        reopen();
        apply(new Command.Finish(FIRST, true));
        assertThat(engine.getVersioned(A)).isNotNull();
        assertThat(log(prepare(FIRST, new CasStep.Check(A, 1)))).isEqualTo(BLOCKED);

        apply(new Command.Finish(SECOND, false));

        assertThat(engine.getVersioned(A)).isNull();
        assertThat(table().blocks(Footprint.writing(A))).isFalse();
    }

    @Test
    void ttlForANewKeyReplacesAnOverdueKey() {
        ExpiryChange window = new ExpiryChange.After(10, true);
        CasStep step = new CasStep.Put(A, B, window);
        long nowMillis = 0;
        apply(new Command.CasPut(A, A, window));
        for (Command command :
                List.of(
                        new Command.CasIncrement(A, 1, window),
                        new Command.CasBatch(List.of(step)),
                        prepare(FIRST, step))) {
            nowMillis += 11;
            log(new RaftCommand.Stamped(nowMillis, new RaftCommand.Write(command)));
            apply(new Command.Finish(FIRST, true));
            assertThat(engine.getHeader(A).expiry())
                    .isEqualTo(new KeyExpiry.Deadline(nowMillis + 10));
        }
    }

    @Test
    void ttlForANewKeyWaitsForTheLocksOfAnOverdueKey() {
        Command count = new Command.CasIncrement(A, 1, new ExpiryChange.After(10, true));
        apply(count);
        apply(prepare(FIRST, new CasStep.Check(A, 1)));
        assertThat(log(new RaftCommand.Stamped(100, new RaftCommand.Write(count))))
                .isEqualTo(BLOCKED);
        assertThat(engine.getVersioned(A)).isNotNull();
        apply(COMMIT);
        assertThat(apply(count)).isEqualTo(new CommandResult.Incremented(2, 1));
    }

    @Test
    void staleTimerSparesAKeyWhoseExpiryHasChanged() {
        apply(new Command.CasPut(A, B, new ExpiryChange.After(10)));
        apply(new Command.CasExpire(A, new ExpiryChange.After(500)));
        log(new RaftCommand.Stamped(100, new RaftCommand.Expire(List.of(A))));
        assertThat(engine.getVersioned(A))
                .isEqualTo(new CasValue(2, B, new KeyExpiry.Deadline(500)));
    }

    @Test
    void commitThatRenewsAKeyCancelsItsDeferredExpiry() {
        apply(new Command.CasPut(A, A, new ExpiryChange.After(10)));
        apply(prepare(FIRST, new CasStep.Put(A, B, ExpiryChange.CLEAR)));
        log(new RaftCommand.Stamped(100, new RaftCommand.Expire(List.of(A))));
        apply(COMMIT);
        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(2, B, null));
    }

    @Test
    void intentCommitsAboveAVersionBaseThatARecoveryHasRaised() {
        apply(prepare(FIRST, put(A)));
        log(new RaftCommand.RaiseVersionBase(500));
        apply(COMMIT);
        assertThat(engine.getHeader(A).version()).isEqualTo(501);
    }

    @Test
    void readersSeeALockUntilItsWritesAreInStorage() {
        apply(prepare(FIRST, put(A)));
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(2).apply(COMMIT);
            batch.apply(new Command.CasPut(A, B, ExpiryChange.KEEP));
            assertThat(table().blocks(Footprint.reading(List.of(A)))).isTrue();
            batch.commit();
        }
        assertThat(table().blocks(Footprint.reading(List.of(A)))).isFalse();
    }

    @Test
    void guardDetectsAnIntentThatCameAndWentDuringARead() {
        try (var affected = table().guard(Footprint.reading(KeyRange.ALL));
                var other = table().guard(Footprint.reading(List.of(B)))) {
            apply(prepare(FIRST, put(A)));
            apply(COMMIT);
            other.check();
            assertThatThrownBy(affected::check).isInstanceOf(BlockedException.class);
        }
    }

    @Test
    void intentCountsAsAttachingUntilItsKeyIsInStorage() {
        var granted =
                (CommandResult.LeaseGranted)
                        apply(new Command.GrantLease(1, 1_000, 1, 1, "", false));
        Bytes lease = granted.leaseId();
        apply(prepare(FIRST, new CasStep.Put(A, A, new ExpiryChange.Attach(lease))));
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(3).apply(COMMIT);
            assertThat(table().attachingLeases()).containsExactly(lease);
            batch.commit();
        }
        assertThat(table().attachingLeases()).isEmpty();
    }
}
