package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.apply.ApplyBatch;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testfaults.DirectoryCopy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IdempotentWritesTest extends StateMachineFixture {
    private static final KeyRange ALL = new KeyRange(Bytes.EMPTY, Bytes.EMPTY);
    private static final long CLIENT = 0xfeed;
    private static final long START = 1_000;

    @TempDir Path otherDir;
    private long index;
    private long nowMillis = START;

    private static ClientRequestId id(long sequence, long lowest) {
        return new ClientRequestId(CLIENT, START, sequence, lowest, ClientRequestId.NO_OWNER);
    }

    private static Command swapping(String key, long expected, String value) {
        return new Command.CompareAndSwap(
                Bytes.utf8(key), expected, Bytes.utf8(value), ExpiryChange.KEEP);
    }

    private static Command deleting(String key, long expected) {
        return new Command.CompareAndDelete(Bytes.utf8(key), expected);
    }

    private DedupResult apply(ClientRequestId id, Command command) {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            DedupResult outcome = batch.beginEntry(++index).apply(id, nowMillis, command);
            batch.commit();
            return outcome;
        }
    }

    private DedupResult resolve(ClientRequestId id) {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            DedupResult outcome = batch.beginEntry(++index).resolve(id, nowMillis);
            batch.commit();
            return outcome;
        }
    }

    private void expireIdle(long beforeMillis) {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(++index).execute(new RaftCommand.ExpireSessions(beforeMillis));
            batch.commit();
        }
    }

    private void flushAndReopen() {
        engine.replicas().flush();
        reopen();
    }

    private static DedupResult applied(long version) {
        return new DedupResult.Applied(new CommandResult.Swapped(version));
    }

    private static DedupResult duplicate(long version) {
        return new DedupResult.Duplicate(new CommandResult.Swapped(version));
    }

    @Test
    void deduplicatesEveryCommandOfABatchEntry() {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(++index);
            for (long sequence = 1; sequence <= 3; sequence++) {
                Command swap = swapping("k", sequence - 1, "a");
                assertThat(batch.apply(id(sequence, 1), nowMillis, swap))
                        .isEqualTo(applied(sequence));
            }
            // A retry can be in the same log entry as the original.
            assertThat(batch.apply(id(2, 1), nowMillis, swapping("k", 1, "a")))
                    .isEqualTo(duplicate(2));
            batch.commit();
        }
        flushAndReopen();
        for (long sequence = 1; sequence <= 3; sequence++) {
            assertThat(apply(id(sequence, 1), swapping("k", sequence - 1, "a")))
                    .isEqualTo(duplicate(sequence));
        }
    }

    @Test
    void duplicateReturnsOriginalResultAndHasNoEffect() {
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(applied(1));
        assertThat(apply(id(2, 1), swapping("k", 1, "b"))).isEqualTo(applied(2));
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(duplicate(1));
        assertThat(engine.getVersioned(Bytes.utf8("k")))
                .isEqualTo(new CasValue(2, Bytes.utf8("b"), null));
        assertThat(engine.appliedIndex(REGION)).isEqualTo(3);
    }

    @Test
    void duplicateCreateDoesNotRestoreDeletedKey() {
        apply(id(1, 1), swapping("k", 0, "a"));
        assertThat(apply(id(2, 1), deleting("k", 1))).isEqualTo(applied(0));
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(duplicate(1));
        assertThat(engine.getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void detectsDuplicateWithinOneBatch() {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            assertThat(batch.beginEntry(1).apply(id(1, 1), nowMillis, swapping("k", 0, "a")))
                    .isEqualTo(applied(1));
            assertThat(batch.beginEntry(2).apply(id(1, 1), nowMillis, swapping("k", 0, "a")))
                    .isEqualTo(duplicate(1));
            batch.commit();
        }
    }

    @Test
    void recordsConflictWithoutItsValue() {
        apply(id(1, 1), swapping("k", 0, "a"));
        assertThat(apply(id(2, 1), swapping("k", 0, "b")))
                .isEqualTo(new DedupResult.Applied(conflict(1, "a")));
        apply(id(3, 1), deleting("k", 1));
        assertThat(apply(id(2, 1), swapping("k", 0, "b")))
                .isEqualTo(new DedupResult.Duplicate(new CommandResult.Conflict(1, null)));
        assertThat(engine.getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void resultsSurviveRestart() {
        apply(id(1, 1), swapping("k", 0, "a"));
        apply(id(2, 1), new Command.RawPut(Bytes.utf8("r"), Bytes.utf8("v")));
        flushAndReopen();
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(duplicate(1));
        assertThat(apply(id(2, 1), new Command.RawPut(Bytes.utf8("r"), Bytes.utf8("v"))))
                .isEqualTo(new DedupResult.Duplicate(new CommandResult.Written()));
    }

    @Test
    void crashLosesResultAndEffectTogether() throws IOException {
        apply(id(1, 1), swapping("k", 0, "a"));
        engine.replicas().flush();
        apply(id(2, 1), swapping("k", 1, "b"));
        DirectoryCopy.make(dir, otherDir);
        engine.close();
        engine = StorageEngine.open(otherDir, SMALL);
        index = engine.appliedIndex(REGION);
        assertThat(index).isEqualTo(1);
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(duplicate(1));
        assertThat(apply(id(2, 1), swapping("k", 1, "b"))).isEqualTo(applied(2));
    }

    @Test
    void doesNotRecordUncommittedBatch() {
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(1).apply(id(1, 1), nowMillis, swapping("k", 0, "a"));
        }
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(applied(1));
    }

    @Test
    void doesNotRecordRejectedCommand() {
        assertThatThrownBy(() -> apply(id(1, 1), swapping("", 0, "a")))
                .isInstanceOf(IllegalArgumentException.class);
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isEqualTo(applied(1));
    }

    @Test
    void expiresResultsBelowLowestInFlight() {
        apply(id(1, 1), swapping("k", 0, "a"));
        apply(id(3, 2), swapping("k", 1, "b"));
        assertThat(apply(id(1, 1), swapping("k", 0, "a"))).isInstanceOf(DedupResult.Expired.class);
        assertThat(apply(id(2, 2), swapping("k", 2, "c"))).isEqualTo(applied(3));
    }

    @Test
    void expiresResultsBelowTheWindow() {
        apply(id(1, 1), swapping("k", 0, "a"));
        apply(id(2, 1), swapping("k", 1, "b"));
        apply(id(1 + SessionTable.WINDOW, 1), swapping("k", 2, "c"));
        for (int opened = 0; opened < 2; opened++) {
            assertThat(apply(id(1, 1), swapping("k", 0, "a")))
                    .isInstanceOf(DedupResult.Expired.class);
            assertThat(apply(id(2, 1), swapping("k", 1, "b"))).isEqualTo(duplicate(2));
            flushAndReopen();
        }
    }

    @Test
    void expiredSessionIsNotTreatedAsNew() {
        apply(id(1, 1), swapping("k", 0, "a"));
        nowMillis += 500;
        apply(
                new ClientRequestId(2, START + 100, 1, 1, ClientRequestId.NO_OWNER),
                swapping("l", 0, "a"));
        assertThat(machine(engine).sessions().idleSinceMillis()).isEqualTo(START);
        expireIdle(START + 1);
        assertThat(machine(engine).sessions().idleSinceMillis()).isEqualTo(START + 500);
        apply(id(3, 3), deleting("unrelated", 0));
        for (int opened = 0; opened < 2; opened++) {
            assertThat(apply(id(1, 1), swapping("k", 0, "a")))
                    .isEqualTo(new DedupResult.Expired(START + 1));
            assertThat(
                            apply(
                                    new ClientRequestId(
                                            2, START + 100, 1, 1, ClientRequestId.NO_OWNER),
                                    swapping("l", 0, "a")))
                    .isEqualTo(duplicate(1));
            flushAndReopen();
        }
        assertThat(
                        apply(
                                new ClientRequestId(
                                        CLIENT, START + 1, 1, 1, ClientRequestId.NO_OWNER),
                                swapping("k", 1, "b")))
                .isEqualTo(applied(2));
    }

    @Test
    void evictsLeastRecentlyUsedSessionAtTheLimit() {
        for (long client = 1; client <= SessionTable.MAX_SESSIONS; client++) {
            apply(
                    new ClientRequestId(client, START + client, 1, 1, ClientRequestId.NO_OWNER),
                    deleting("k", 0));
        }
        // makes this session the most recently used
        apply(new ClientRequestId(1, START + 1, 1, 1, ClientRequestId.NO_OWNER), deleting("k", 0));
        apply(
                new ClientRequestId(-1, START + 20_000, 1, 1, ClientRequestId.NO_OWNER),
                deleting("k", 0));
        assertThat(
                        apply(
                                new ClientRequestId(2, START + 2, 1, 1, ClientRequestId.NO_OWNER),
                                deleting("k", 0)))
                .isEqualTo(new DedupResult.Expired(START + 3));
        assertThat(
                        apply(
                                new ClientRequestId(1, START + 1, 1, 1, ClientRequestId.NO_OWNER),
                                deleting("k", 0)))
                .isEqualTo(duplicate(0));
        assertThat(
                        apply(
                                new ClientRequestId(3, START + 3, 1, 1, ClientRequestId.NO_OWNER),
                                deleting("k", 0)))
                .isEqualTo(duplicate(0));
    }

    @Test
    void fencedWriteNeverExecutes() {
        assertThat(resolve(id(1, 1))).isEqualTo(new DedupResult.Fenced());
        for (int opened = 0; opened < 2; opened++) {
            assertThat(apply(id(1, 1), swapping("k", 0, "a")))
                    .isInstanceOf(DedupResult.Expired.class);
            assertThat(resolve(id(1, 1))).isEqualTo(new DedupResult.Fenced());
            flushAndReopen();
        }
        assertThat(engine.getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void resolveReturnsResultOfExecutedWrite() {
        apply(id(1, 1), swapping("k", 0, "a"));
        assertThat(resolve(id(1, 1))).isEqualTo(duplicate(1));
    }

    @Test
    void snapshotTransfersDeduplicationRecords() {
        apply(id(1, 1), swapping("k", 0, "a"));
        apply(id(2, 2), swapping("k", 1, "b"));
        nowMillis = START + 77;
        apply(
                new ClientRequestId(9, START + 9, 4, 3, ClientRequestId.NO_OWNER),
                swapping("k", 0, "x"));
        expireIdle(START - 1);
        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            try (ApplyBatch batch = machine(other).newBatch()) {
                batch.beginEntry(1).apply(id(1, 1), 5, deleting("old", 0));
                batch.commit();
            }
            Path directory = engine.staging("out");
            SnapshotFiles files = engine.exporter().export(REGION, ALL, directory, () -> false);
            other.installer().install(REGION, ALL, files, 0, new byte[] {1}, () -> {});
            assertThat(checksum(other)).isEqualTo(checksum(engine));
            try (ApplyBatch batch = machine(other).newBatch()) {
                assertThat(batch.beginEntry(9).apply(id(2, 2), nowMillis, swapping("k", 1, "b")))
                        .isEqualTo(duplicate(2));
                assertThat(batch.beginEntry(10).apply(id(1, 1), nowMillis, swapping("k", 0, "a")))
                        .isInstanceOf(DedupResult.Expired.class);
                batch.commit();
            }
            assertThat(checksum(other)).isNotEqualTo(checksum(engine));
        }
    }

    @Test
    void casBatchIsAllOrNothing() {
        swap("a", 0, "1");
        swap("b", 0, "1");
        CasStep change = new CasStep.Swap(Bytes.utf8("a"), 1, Bytes.utf8("2"), ExpiryChange.KEEP);
        CasStep drop = new CasStep.Delete(Bytes.utf8("b"), 1);
        CasStep absent = new CasStep.Check(Bytes.utf8("c"), 0);
        CasStep fails = new CasStep.Check(Bytes.utf8("d"), 5);
        index = engine.appliedIndex(REGION);

        assertThat(apply(id(1, 1), new Command.CasBatch(List.of(change, drop, absent, fails))))
                .isEqualTo(
                        new DedupResult.Applied(
                                new CommandResult.BatchConflict(List.of(1L, 1L, 0L, 0L))));
        assertThat(engine.getVersioned(Bytes.utf8("b"))).isNotNull();
        Command batch = new Command.CasBatch(List.of(change, drop, absent));
        CommandResult done = new CommandResult.BatchSwapped(List.of(2L, 0L, 0L));
        assertThat(apply(id(2, 1), batch)).isEqualTo(new DedupResult.Applied(done));
        assertThat(apply(id(2, 1), batch)).isEqualTo(new DedupResult.Duplicate(done));
        assertThat(engine.getVersioned(Bytes.utf8("a")))
                .isEqualTo(new CasValue(2, Bytes.utf8("2"), null));
        assertThat(engine.getVersioned(Bytes.utf8("b"))).isNull();
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(1);
    }

    @Test
    void rejectsCasBatchWithDuplicateKey() {
        CasStep check = new CasStep.Check(Bytes.utf8("a"), 0);
        assertThatThrownBy(() -> apply(id(1, 1), new Command.CasBatch(List.of(check, check))))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("twice");
    }

    /** After a merge, one region receives the parts of a forwarded write under one request ID. */
    @Test
    void writesOnlyTheMissingPartsOfAWrite() {
        apply(id(1, 1), puttingAll("c", "d"));
        apply(id(1, 1), puttingAll("p"));
        apply(id(2, 1), new Command.RawDeleteRange(ALL));
        flushAndReopen();

        apply(id(1, 1), puttingAll("z", "a", "c", "d", "e", "p"));

        assertThat(engine.scan(ALL, 10, 1_000).entries())
                .extracting(entry -> entry.key().utf8())
                .containsExactly("a", "e", "z");
        assertThat(apply(id(1, 1), puttingAll("a", "e", "z")))
                .isInstanceOf(DedupResult.Duplicate.class);
    }

    @Test
    void limitsThePartsOfOneWrite() {
        List<DedupResult> results =
                IntStream.range(0, 10)
                        .mapToObj(i -> apply(id(1, 1), puttingAll(i + "k".repeat(4_000))))
                        .toList();

        assertThat(results.getLast()).isInstanceOf(DedupResult.Expired.class);
    }

    @Test
    void resolutionFencesTheMissingPartsOfAWrite() {
        apply(id(1, 1), puttingAll("c", "a"));
        apply(id(2, 1), deletingRange("", "m"));
        resolve(id(1, 1));
        resolve(id(2, 1));
        flushAndReopen();

        assertThat(
                        List.of(
                                apply(id(1, 1), puttingAll("c", "a", "x")),
                                apply(id(1, 1), puttingAll("x")),
                                apply(id(2, 1), deletingRange("", "")),
                                apply(id(2, 1), deletingRange("m", ""))))
                .hasOnlyElementsOfType(DedupResult.Expired.class);
    }

    /** After a split, each region receives a smaller part. */
    @Test
    void acknowledgesAnySubsetOfAnAppliedPart() {
        apply(id(1, 1), puttingAll("c", "a"));
        apply(id(2, 1), deletingRange("m", ""));

        assertThat(
                        List.of(
                                apply(id(1, 1), puttingAll("c", "a")),
                                apply(id(1, 1), puttingAll("c")),
                                apply(id(2, 1), deletingRange("p", ""))))
                .hasOnlyElementsOfType(DedupResult.Duplicate.class);
    }

    private static Command puttingAll(String... keys) {
        return new Command.RawPutAll(
                Stream.of(keys).map(key -> new RawEntry(Bytes.utf8(key), Bytes.EMPTY)).toList());
    }

    private static Command deletingRange(String start, String end) {
        return new Command.CasDeleteRange(new KeyRange(Bytes.utf8(start), Bytes.utf8(end)));
    }
}
