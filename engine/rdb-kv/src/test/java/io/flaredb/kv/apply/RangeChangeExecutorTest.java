package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.WallTime;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.KvView;
import io.flaredb.storage.engine.PinnedView;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RangeChangeExecutorTest extends StateMachineFixture {
    private static final RegionId CHILD = new RegionId(8);
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes X = Bytes.utf8("x");
    private static final UUID TRANSACTION = new UUID(0, 1);
    private static final MergeSource SOURCE = new MergeSource(CHILD, 2, 1);
    private static final RaftCommand SPLIT =
            new RaftCommand.Split(CHILD, Bytes.utf8("m"), Bytes.EMPTY);
    private static final ApplyResult DONE = new ApplyResult.Done();
    private static final ApplyResult BLOCKED =
            new ApplyResult.Blocked(RejectionReason.CONFLICTING_CHANGE);
    private static final ApplyResult WRONG_RANGE = new ApplyResult.WrongRange();

    private KvStateMachine left;
    private KvStateMachine right;

    @BeforeEach
    void createMachines() {
        left = machine(engine);
        right = childOn(engine);
    }

    private static KvStateMachine childOn(StorageEngine on) {
        return new KvStateMachine(
                on.replicas(),
                CHILD,
                RegionBounds.NONE,
                null,
                new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
    }

    private static List<ApplyResult> logOn(
            StorageEngine on, KvStateMachine machine, RaftCommand... commands) {
        List<KvStateMachine.CommittedEntry> entries = new ArrayList<>();
        for (RaftCommand command : commands) {
            entries.add(
                    new KvStateMachine.CommittedEntry(
                            on.appliedIndex(machine.region()) + entries.size() + 1,
                            RaftCommandCodec.decode(RaftCommandCodec.encode(command))));
        }
        return machine.apply(entries, new RecordingAdmin());
    }

    private ApplyResult log(KvStateMachine machine, RaftCommand command) {
        return logOn(engine, machine, command).getFirst();
    }

    private ApplyResult write(KvStateMachine machine, Command command) {
        return log(machine, new RaftCommand.Write(command));
    }

    private ApplyResult step(KvStateMachine machine, Step step) {
        return log(
                machine,
                new RaftCommand.Stamped(
                        1,
                        new RaftCommand.InEpoch(
                                machine.bounds().version(), new Merge(step, SOURCE))));
    }

    private void merge() {
        assertThat(
                        List.of(
                                step(left, Step.PREPARE),
                                step(right, Step.FREEZE),
                                step(left, Step.COMMIT)))
                .containsOnly(DONE);
    }

    private static RaftCommand increment(long session, long sequence, Bytes key) {
        return new RaftCommand.IdempotentWrite(
                new ClientRequestId(session, session, sequence, 1, ClientRequestId.NO_OWNER),
                session,
                new Command.CasIncrement(key, 1, ExpiryChange.KEEP));
    }

    private CasValue stored(Bytes key) {
        return Objects.requireNonNull(engine.getVersioned(key));
    }

    private static DedupResult outcomeOf(ApplyResult result) {
        return ((ApplyResult.Completed) result).outcome();
    }

    private static Command prepare(Bytes key, List<KeyRange> ranges) {
        return new Command.Prepare(
                TRANSACTION,
                key,
                new Command.CasBatch(
                        ranges.isEmpty()
                                ? List.of(new CasStep.Put(key, key, ExpiryChange.KEEP))
                                : List.of()),
                ranges,
                false);
    }

    @Test
    void writeAndResolutionJustBehindASplitLeaveNoTrace() {
        RaftCommand resolve =
                new RaftCommand.InEpoch(
                        1,
                        new RaftCommand.ResolveWrite(
                                new ClientRequestId(1, 1, 2, 1, ClientRequestId.NO_OWNER), 1));
        assertThat(logOn(engine, left, increment(1, 1, X), SPLIT, increment(1, 2, X), resolve))
                .endsWith(DONE, WRONG_RANGE, WRONG_RANGE);
        assertThat(outcomeOf(log(right, increment(1, 1, X))))
                .isInstanceOf(DedupResult.Duplicate.class);
        log(right, increment(1, 2, X));
        assertThat(stored(X).value().utf8()).isEqualTo("2");
    }

    @Test
    void retriesAfterAMergeGetTheResultsOfBothRegions() {
        log(left, SPLIT);
        log(left, increment(1, 1, A));
        log(right, increment(1, 2, X));
        log(right, increment(2, 1, X));
        merge();
        assertThat(logOn(engine, left, increment(1, 1, A), increment(1, 2, X), increment(2, 1, X)))
                .allMatch(result -> outcomeOf(result) instanceof DedupResult.Duplicate);
    }

    @Test
    void sessionThatOneRegionHasExpiredIsExpiredAfterTheMerge() {
        log(left, SPLIT);
        log(left, increment(1, 1, A));
        log(right, increment(1, 2, X));
        log(right, new RaftCommand.ExpireSessions(9));
        merge();
        assertThat(outcomeOf(log(left, increment(1, 2, X))))
                .isInstanceOf(DedupResult.Expired.class);
        assertThat(stored(X).value().utf8()).isEqualTo("1");
    }

    @Test
    void restartedReplicaEvictsTheSameSessions(@TempDir Path otherDir) {
        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            for (StorageEngine each : List.of(engine, other)) {
                boolean restarts = each == other;
                KvStateMachine parent = newMachine(each);
                KvStateMachine child = childOn(each);
                logOn(
                        each,
                        parent,
                        increment(1, 1, X),
                        increment(2, 1, X),
                        increment(3, 1, X),
                        SPLIT,
                        new Merge(Step.PREPARE, SOURCE));
                logOn(
                        each,
                        child,
                        increment(4, 1, X),
                        increment(5, 1, X),
                        increment(6, 1, X),
                        increment(7, 1, X),
                        increment(1, 2, X));
                logOn(
                        each,
                        restarts ? childOn(each) : child,
                        new RaftCommand.ExpireSessions(3),
                        new Merge(Step.FREEZE, SOURCE));
                logOn(each, parent, new Merge(Step.COMMIT, SOURCE), increment(9, 1, A));
                logOn(
                        each,
                        restarts ? newMachine(each) : parent,
                        new RaftCommand.ExpireSessions(8));
            }
            assertThat(checksum(other)).isEqualTo(checksum(engine));
        }
    }

    @Test
    void recreatedKeyGetsAHigherVersionAfterASplitAndAfterAMerge() {
        write(left, new Command.CasPut(X, X, ExpiryChange.KEEP));
        write(left, new Command.CompareAndDelete(X, 1));
        log(left, SPLIT);
        write(right, new Command.CasPut(X, X, ExpiryChange.KEEP));
        assertThat(stored(X).version()).isEqualTo(2);
        write(right, new Command.CompareAndDelete(X, 2));
        merge();
        write(left, new Command.CasPut(X, X, ExpiryChange.KEEP));
        assertThat(stored(X).version()).isEqualTo(3);
    }

    @Test
    void rangeDeleteAfterAMergeCoversTheVersionsOfTheSource() {
        log(left, SPLIT);
        write(right, new Command.CasPut(X, X, ExpiryChange.KEEP));
        merge();
        write(left, new Command.CasDeleteRange(KeyRange.ALL));
        write(left, new Command.CasPut(X, X, ExpiryChange.KEEP));
        assertThat(stored(X).version()).isEqualTo(2);
    }

    @ParameterizedTest
    @ValueSource(longs = {10, 9_000_000})
    void keysAndLeasesKeepTheirRemainingTime(long targetMillis) {
        log(left, SPLIT);
        log(
                right,
                new RaftCommand.Stamped(
                        50_000,
                        new RaftCommand.Write(
                                new Command.CasPut(X, X, new ExpiryChange.After(3_000)))));
        write(right, new Command.GrantLease(-1, 3_000, 1, 1, "", false));
        log(right, new RaftCommand.Stamped(51_000, new RaftCommand.Tick()));
        log(left, new RaftCommand.Stamped(targetMillis, new RaftCommand.Tick()));
        merge();
        var deadline = new KeyExpiry.Deadline(targetMillis + 2_000);
        assertThat(stored(X)).isEqualTo(new CasValue(1, X, deadline));
        assertThat(engine.scanExpiries(KeyRange.ALL, 9, 999).entries())
                .containsExactly(new ExpiryEntry(X, deadline));
        assertThat(engine.scanLeases(KeyRange.ALL, 9, 999).entries())
                .map(lease -> LeaseRecord.decode(lease.value()).deadline())
                .containsExactly(deadline);
        assertThat(left.leaseCounts().total()).isOne();
    }

    @Test
    void downtimeOfOneRegionSurvivesAMergeAndSparesLeases() {
        log(left, SPLIT);
        putWithTtl(left, A, 1_000);
        putWithTtl(right, X, 50_000);
        write(right, new Command.GrantLease(-1, 3_000, 1, 1, "", false));
        var tick = new RaftCommand.Tick();
        log(right, new RaftCommand.Stamped(50_000, new WallTime(900_000, 900_000, 0), tick));
        var afterRestart = new WallTime(902_000, 902_500, Long.MAX_VALUE);
        log(right, new RaftCommand.Stamped(50_000, afterRestart, tick));
        log(right, new RaftCommand.Stamped(50_000, afterRestart, tick));

        merge();

        assertThat(stored(A).expiry()).isEqualTo(new KeyExpiry.Deadline(4_000));
        assertThat(stored(X).expiry()).isEqualTo(new KeyExpiry.Deadline(2_000));
        assertThat(engine.scanLeases(KeyRange.ALL, 9, 999).entries())
                .map(lease -> LeaseRecord.decode(lease.value()).deadline())
                .containsExactly(new KeyExpiry.Deadline(4_000));
    }

    @ParameterizedTest
    @ValueSource(longs = {10, 9_000_000})
    void mergeRewritesNoDeadline(long targetMillis) {
        log(left, SPLIT);
        putWithTtl(right, X, 50_000);
        putWithTtl(left, A, targetMillis);
        List<ExpiryUpdate> rewritten = new ArrayList<>();
        left.addExpiryObserver(
                new ExpiryObserver() {
                    @Override
                    public void onExpiryUpdates(List<ExpiryUpdate> updates) {
                        rewritten.addAll(updates);
                    }
                });

        merge();

        assertThat(rewritten).isEmpty();
        assertExpireAfter(left, targetMillis + 3_000, A, X);
    }

    @ParameterizedTest
    @ValueSource(longs = {10, 9_000_000})
    void deadlinesOfAMergedRangeHoldThroughWritesARestartAndASplit(long targetMillis) {
        Bytes added = Bytes.utf8("y");
        log(left, SPLIT);
        putWithTtl(right, X, 50_000);
        putWithTtl(left, A, targetMillis);
        merge();
        write(left, new Command.CasPut(X, A, ExpiryChange.KEEP));
        putWithTtl(left, added, targetMillis);
        write(left, new Command.GrantLease(-1, 3_000, 1, 1, "", false));
        engine.replicas().flush();
        reopen();
        RegionId next = new RegionId(9);
        log(newMachine(engine), new RaftCommand.Split(next, X, Bytes.EMPTY));

        var deadline = new KeyExpiry.Deadline(targetMillis + 3_000);
        try (PinnedView pinned = engine.pin()) {
            for (KvView view : List.of(engine, pinned)) {
                assertThat(view.getVersioned(X)).isEqualTo(new CasValue(2, A, deadline));
                assertThat(view.getAllVersioned(List.of(A, X, added), 999).entries())
                        .isEqualTo(
                                view.scanVersioned(new RangeScan(KeyRange.ALL, 9, 999)).entries())
                        .allMatch(entry -> deadline.equals(entry.expiry()));
            }
        }
        var child =
                new KvStateMachine(
                        engine.replicas(),
                        next,
                        RegionBounds.NONE,
                        null,
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        Bytes lease = engine.scanLeases(KeyRange.ALL, 1, 999).entries().getFirst().key();
        var expireLease =
                new RaftCommand.Write(new Command.ExpireLeases(List.of(lease), Outage.NONE, false));
        log(child, new RaftCommand.Stamped(deadline.regionTimeMillis(), expireLease));
        assertThat(LeaseRecord.decode(Objects.requireNonNull(engine.getLease(lease))).deadline())
                .isEqualTo(deadline);
        assertExpireAfter(child, deadline.regionTimeMillis(), X, added);
        log(child, expireLease);
        assertThat(engine.getLease(lease)).isNull();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void mergeDoesNotCountLeasesAgain(boolean targetRestarted) {
        log(left, SPLIT);
        write(left, new Command.GrantLease(1, 3_000, 9, 9, "", false));
        write(right, new Command.GrantLease(-1, 3_000, 9, 9, "", false));
        try (StorageBatch batch = engine.replicas().newBatch(CHILD)) {
            batch.putLease(X, Bytes.EMPTY); // counting would fail to decode it
            batch.commit();
        }
        KvStateMachine target = targetRestarted ? newMachine(engine) : left;
        step(target, Step.PREPARE);
        step(right, Step.FREEZE);

        target.leaseCounts().absorb(right.leaseCounts());
        step(target, Step.COMMIT);

        assertThat(target.leaseCounts().total()).isEqualTo(2);
    }

    private void putWithTtl(KvStateMachine machine, Bytes key, long nowMillis) {
        var put = new Command.CasPut(key, key, new ExpiryChange.After(3_000));
        log(machine, new RaftCommand.Stamped(nowMillis, new RaftCommand.Write(put)));
    }

    private void assertExpireAfter(KvStateMachine machine, long deadlineMillis, Bytes... keys) {
        RaftCommand expire = new RaftCommand.Expire(List.of(keys));
        log(machine, new RaftCommand.Stamped(deadlineMillis, expire));
        assertThat(keys).allMatch(key -> engine.getVersioned(key) != null);
        log(machine, new RaftCommand.Stamped(deadlineMillis + 1, expire));
        assertThat(keys).allMatch(key -> engine.getVersioned(key) == null);
    }

    @Test
    void rangeLockBlocksASplitAndAnIntentBlocksAMerge() {
        write(left, prepare(A, List.of(KeyRange.ALL)));
        assertThat(log(left, SPLIT)).isEqualTo(BLOCKED);
        write(left, new Command.Finish(TRANSACTION, false));
        assertThat(log(left, SPLIT)).isEqualTo(DONE);
        step(left, Step.PREPARE);
        write(left, prepare(A, List.of()));
        write(right, prepare(X, List.of()));
        assertThat(List.of(step(right, Step.FREEZE), step(left, Step.COMMIT)))
                .containsOnly(BLOCKED);
    }

    @Test
    void commitRecordFollowsItsAnchor() {
        write(left, prepare(X, List.of()));
        write(
                left,
                new Command.Decide(
                        TRANSACTION, new CommandResult.Committed(9), List.of(Bytes.utf8("z"))));
        log(left, SPLIT);
        assertThat(right.transactions().stateOf(TRANSACTION))
                .isEqualTo(TransactionTable.State.COMMITTED);
        write(left, new Command.DeleteCommitRecords(List.of(TRANSACTION)));
        merge();
        assertThat(newMachine(engine).transactions().stateOf(TRANSACTION))
                .isEqualTo(TransactionTable.State.COMMITTED);
    }

    @Test
    void frozenRegionDoesNotChangeUntilItIsReleased() {
        log(left, SPLIT);
        step(right, Step.FREEZE);
        ApplyState frozen = engine.applyState(CHILD);
        assertThat(log(right, new RaftCommand.Stamped(99, increment(1, 1, X))))
                .isEqualTo(WRONG_RANGE);
        assertThat(engine.applyState(CHILD)).isEqualTo(frozen);
        assertThat(step(right, Step.RELEASE)).isEqualTo(DONE);
        assertThat(step(right, Step.FREEZE)).isEqualTo(BLOCKED);
        assertThat(outcomeOf(log(right, increment(1, 1, X))))
                .isInstanceOf(DedupResult.Applied.class);
    }

    @Test
    void destroyingAMergedSourceKeepsItsKeys() {
        log(left, SPLIT);
        log(right, increment(1, 1, X));
        merge();
        engine.destroyer().destroy(CHILD, KeyRange.ALL);
        assertThat(engine.getVersioned(X)).isNotNull();
    }

    @Test
    void snapshotMayGrowARangeOnlyIntoAFrozenSource() {
        log(left, SPLIT);
        engine.putRegion(CHILD, new byte[0]);
        ApplyState merged = ApplyState.NONE.withBounds(new RegionBounds(3, KeyRange.ALL));
        assertThatThrownBy(() -> engine.installer().checkInstallable(REGION, left.bounds(), merged))
                .hasMessageContaining("does not own");
        step(right, Step.FREEZE);
        engine.installer().checkInstallable(REGION, left.bounds(), merged);
        assertThatThrownBy(() ->
                        engine.installer()
                                .checkInstallable(
                                        REGION,
                                        left.bounds(),
                                        merged.withBounds(new RegionBounds(1, KeyRange.ALL))))
                .hasMessageContaining("not newer");
        assertThatThrownBy(() ->
                        engine.installer()
                                .checkInstallable(CHILD, right.bounds(), engine.applyState(CHILD)))
                .hasMessageContaining("not newer");
    }
}
