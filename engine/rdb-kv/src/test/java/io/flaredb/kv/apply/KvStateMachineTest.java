package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.meta.RegionBounds;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

final class KvStateMachineTest extends StateMachineFixture {
    private static final KeyRange RANGE = new KeyRange(Bytes.utf8("a"), Bytes.utf8("m"));
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes B = Bytes.utf8("b");
    private static final Bytes VALUE = Bytes.utf8("v");

    private final RecordingAdmin admin = new RecordingAdmin();
    private final List<KvChange> changes = new ArrayList<>();
    private KvStateMachine machine;
    private long index;

    @BeforeEach
    void createMachine() {
        machine =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, RANGE),
                        (state, applied) -> {
                            assertThat(engine.applyState(REGION)).isEqualTo(state);
                            changes.addAll(applied);
                        },
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
    }

    private List<ApplyResult> run(RaftCommand... entries) {
        return machine.apply(
                Stream.of(entries)
                        .map(entry -> new KvStateMachine.CommittedEntry(++index, entry))
                        .toList(),
                admin);
    }

    private static RaftCommand.ClientCommand write(Command command) {
        return new RaftCommand.Write(command);
    }

    private static RaftCommand.ClientCommand idempotent(long sequence, Command command) {
        return new RaftCommand.IdempotentWrite(
                new ClientRequestId(1, 1_000, sequence, 1, ClientRequestId.NO_OWNER),
                1_000,
                command);
    }

    @Test
    void reportsEveryCasChangeInLogOrder() {
        run(
                new RaftCommand.MarkWatched(),
                write(new Command.RawPut(A, VALUE)),
                new RaftCommand.Batch(
                        List.of(
                                write(new Command.CompareAndSwap(A, 0, VALUE, ExpiryChange.KEEP)),
                                write(new Command.CasPut(A, B, ExpiryChange.KEEP)),
                                write(new Command.RawDelete(A)))),
                write(new Command.RawPutAll(List.of(new RawEntry(B, VALUE), new RawEntry(A, B)))),
                write(
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Delete(A, 2),
                                        new CasStep.Check(Bytes.utf8("c"), 0),
                                        new CasStep.Swap(B, 0, VALUE, ExpiryChange.KEEP)))),
                write(new Command.CompareAndDelete(B, 1)),
                write(new Command.RawDeleteRange(RANGE)),
                write(new Command.CasDeleteRange(RANGE)));

        assertThat(changes)
                .containsExactly(
                        new KvChange.Put(3, A, 1, VALUE),
                        new KvChange.Put(3, A, 2, B),
                        new KvChange.Delete(5, A, 2),
                        new KvChange.Put(5, B, 1, VALUE),
                        new KvChange.Delete(6, B, 1));
    }

    @Test
    void reportsChangesOnlyAfterTheRegionIsMarkedAndAlsoAfterARestart() {
        Command put = new Command.CasPut(A, VALUE, ExpiryChange.KEEP);
        run(write(put), new RaftCommand.MarkWatched(), write(put));
        reopen();
        createMachine();
        run(write(put));

        assertThat(changes)
                .containsExactly(
                        new KvChange.Put(3, A, 2, VALUE), new KvChange.Put(4, A, 3, VALUE));
    }

    @Test
    void reportsARangeDeletionKeyByKeyIncludingUncommittedWrites() {
        Bytes c = Bytes.utf8("c");
        Bytes d = Bytes.utf8("d");
        Bytes e = Bytes.utf8("e");
        run(new RaftCommand.MarkWatched());
        Stream.of(A, B, c, e)
                .forEach(key -> run(write(new Command.CasPut(key, VALUE, ExpiryChange.KEEP))));

        run(
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                write(new Command.CasPut(d, VALUE, ExpiryChange.KEEP)),
                write(new Command.CompareAndDelete(B, 1)),
                write(new Command.CasDeleteRange(new KeyRange(c, d))),
                write(new Command.CasDeleteRange(RANGE)),
                write(new Command.CasDeleteRange(RANGE)));

        assertThat(changes)
                .endsWith(
                        new KvChange.Delete(8, B, 1),
                        new KvChange.Delete(9, c, 1),
                        new KvChange.Delete(10, A, 2),
                        new KvChange.Delete(10, d, 1),
                        new KvChange.Delete(10, e, 1));
    }

    @Test
    void reportsOnlyTheRangeIfItsDeletionRemovesMoreThanTenThousandKeys() {
        RaftCommand[] puts =
                IntStream.range(0, 10_000)
                        .mapToObj(i ->
                                write(
                                        new Command.CasPut(
                                                Bytes.utf8("b" + i), VALUE, ExpiryChange.KEEP)))
                        .toArray(RaftCommand[]::new);
        run(new RaftCommand.MarkWatched());
        run(puts);
        changes.clear();
        run(write(new Command.CasDeleteRange(RANGE)));
        assertThat(changes).hasSize(10_000);

        run(puts);
        changes.clear();
        run(
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                write(new Command.CasDeleteRange(RANGE)));
        assertThat(changes).hasSize(2).endsWith(new KvChange.DeleteRange(index, RANGE));
    }

    @Test
    void reportsNothingForDuplicatesConflictsAndRejectedWrites() {
        run(
                new RaftCommand.MarkWatched(),
                idempotent(1, new Command.CasPut(A, VALUE, ExpiryChange.KEEP)));
        changes.clear();

        run(
                idempotent(1, new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                write(new Command.CompareAndSwap(A, 9, VALUE, ExpiryChange.KEEP)),
                write(new Command.CompareAndDelete(A, 9)),
                write(new Command.CompareAndDelete(B, 0)),
                write(
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Swap(B, 0, VALUE, ExpiryChange.KEEP),
                                        new CasStep.Check(A, 9)))),
                write(
                        new Command.RawPutAll(
                                List.of(
                                        new RawEntry(A, VALUE),
                                        new RawEntry(Bytes.EMPTY, VALUE)))));

        assertThat(changes).isEmpty();
    }

    @Test
    void reportsNothingForABatchThatIsNotCommitted() {
        run(new RaftCommand.MarkWatched());
        try (ApplyBatch batch = machine.newBatch()) {
            batch.beginEntry(2).apply(new Command.CasPut(A, VALUE, ExpiryChange.KEEP));
        }

        assertThat(changes).isEmpty();
    }

    @Test
    void ordersARangeDeletionWithinOneLogEntry() {
        run(
                new RaftCommand.Batch(
                        List.of(
                                write(new Command.RawPut(A, VALUE)),
                                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                                write(new Command.RawDeleteRange(RANGE)),
                                write(new Command.CasDeleteRange(RANGE)),
                                write(new Command.RawPut(B, VALUE)),
                                write(
                                        new Command.CompareAndSwap(
                                                B, 0, VALUE, ExpiryChange.KEEP)))));

        assertThat(engine.scan(RANGE, 10, 1_000).entries()).containsExactly(new RawEntry(B, VALUE));
        assertThat(engine.scanVersioned(new RangeScan(RANGE, 10, 1_000)).entries())
                .containsExactly(new CasEntry(B, 2, VALUE, null));
    }

    @Test
    void retriedRangeDeletionDoesNotDeleteLaterWrites() {
        run(
                idempotent(1, new Command.RawDeleteRange(RANGE)),
                idempotent(2, new Command.CasDeleteRange(RANGE)));
        run(
                write(new Command.RawPut(A, VALUE)),
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)));
        reopen();
        createMachine();

        List<ApplyResult> results =
                run(
                        idempotent(1, new Command.RawDeleteRange(RANGE)),
                        idempotent(2, new Command.CasDeleteRange(RANGE)));

        assertThat(results)
                .containsOnly(
                        new ApplyResult.Completed(
                                new DedupResult.Duplicate(
                                        new CommandResult.Written(
                                                new KeyRange(Bytes.utf8("a"), Bytes.utf8("m"))))));
        assertThat(engine.get(A)).isEqualTo(VALUE);
        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(1, VALUE, null));
    }

    @Test
    void rejectsARangeDeletionThatExtendsBeyondTheRegion() {
        run(
                write(new Command.RawPut(A, VALUE)),
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)));

        List<ApplyResult> results =
                run(
                        write(new Command.RawDeleteRange(new KeyRange(A, Bytes.EMPTY))),
                        write(new Command.CasDeleteRange(new KeyRange(Bytes.EMPTY, B))));

        assertThat(results).hasOnlyElementsOfType(ApplyResult.WrongRange.class);
        assertThat(engine.get(A)).isEqualTo(VALUE);
        assertThat(engine.getVersioned(A)).isNotNull();
    }

    @Test
    void passesAdministrativeEntriesToTheHandler() {
        List<ApplyResult> results =
                run(new RaftCommand.UpdateRegion(Bytes.utf8("r")), new RaftCommand.ComputeHash(9));

        assertThat(results).containsExactly(new ApplyResult.Done(), new ApplyResult.Done());
        assertThat(admin.calls).containsExactly("updateRegion r", "computeHash 9 at 2");
    }

    @Test
    void everyKindOfWriteContinuesAboveTheVersionBase() {
        Bytes counter = Bytes.utf8("c");
        Bytes created = Bytes.utf8("d");
        run(
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                write(new Command.CasPut(B, VALUE, ExpiryChange.KEEP)),
                new RaftCommand.RaiseVersionBase(100),
                new RaftCommand.RaiseVersionBase(50));
        reopen();
        createMachine();
        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(1, VALUE, null));

        run(
                write(new Command.CompareAndSwap(A, 1, VALUE, ExpiryChange.KEEP)),
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                write(
                        new Command.CasBatch(
                                List.of(new CasStep.Swap(B, 1, VALUE, ExpiryChange.KEEP)))),
                write(new Command.CasIncrement(counter, 1, ExpiryChange.KEEP)),
                write(new Command.CompareAndSwap(created, 0, VALUE, ExpiryChange.KEEP)));
        assertThat(engine.scanVersioned(new RangeScan(RANGE, 10, 1_000)).entries())
                .map(CasEntry::version)
                .containsExactly(102L, 101L, 101L, 101L);

        run(
                write(new Command.CompareAndDelete(A, 102)),
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)));
        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(103, VALUE, null));
    }

    @Test
    void renewingVersionsKeepsValuesAndCreatesNoKey() {
        run(
                write(new Command.CasPut(A, VALUE, ExpiryChange.KEEP)),
                new RaftCommand.RaiseVersionBase(100),
                new RaftCommand.RenewVersions(List.of(A, B)));

        assertThat(engine.scanVersioned(new RangeScan(RANGE, 10, 1_000)).entries())
                .containsExactly(new CasEntry(A, 101, VALUE, null));
    }

    @Test
    void expiringAllSessionsRejectsRetriesWithAndWithoutARecord() {
        Command put = new Command.CasPut(A, VALUE, ExpiryChange.KEEP);
        run(idempotent(1, put), new RaftCommand.ExpireAllSessions(5_000));
        reopen();
        createMachine();

        List<ApplyResult> results =
                run(
                        idempotent(1, put),
                        idempotent(2, put),
                        new RaftCommand.IdempotentWrite(
                                new ClientRequestId(2, 4_999, 1, 1, ClientRequestId.NO_OWNER),
                                6_000,
                                put));

        assertThat(results).containsOnly(new ApplyResult.Completed(new DedupResult.Expired(5_000)));
        assertThat(engine.getVersioned(A)).isEqualTo(new CasValue(1, VALUE, null));
    }
}
