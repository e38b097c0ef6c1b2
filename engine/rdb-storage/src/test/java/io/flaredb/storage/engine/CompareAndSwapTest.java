package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

final class CompareAndSwapTest extends EngineFixture {
    private static final CasOutcome ABSENT = new CasOutcome.Conflict(0, null);
    private static final CasOutcome DELETED = new CasOutcome.Swapped(0);

    @Test
    void createsAnAbsentKeyAtVersionOne() {
        assertThat(swap("k", 0, "a")).isEqualTo(new CasOutcome.Swapped(1));
        assertThat(engine.getVersioned(Bytes.utf8("k")))
                .isEqualTo(new CasValue(1, Bytes.utf8("a"), null));
    }

    @Test
    void incrementsVersionOnEachSwap() {
        swap("k", 0, "a");
        assertThat(swap("k", 1, "b")).isEqualTo(new CasOutcome.Swapped(2));
        assertThat(engine.getVersioned(Bytes.utf8("k")))
                .isEqualTo(new CasValue(2, Bytes.utf8("b"), null));
    }

    @Test
    void conflictReportsCurrentVersionAndValue() {
        for (int version = 0; version < 10; version++) {
            swap("k", version, "v" + version);
        }
        assertThat(swap("k", 5, "late")).isEqualTo(conflict(10, "v9"));
        assertThat(engine.getVersioned(Bytes.utf8("k")))
                .isEqualTo(new CasValue(10, Bytes.utf8("v9"), null));
    }

    @Test
    void reportsAnAbsentKeyAsVersionZero() {
        assertThat(swap("k", 3, "a")).isEqualTo(ABSENT);
        assertThat(compareAndDelete("k", 3)).isEqualTo(ABSENT);
        assertThat(engine.getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void createConflictsWithExistingKey() {
        swap("k", 0, "a");
        assertThat(swap("k", 0, "b")).isEqualTo(conflict(1, "a"));
    }

    @Test
    void deletesOnlyTheExpectedVersion() {
        swap("k", 0, "a");
        assertThat(compareAndDelete("k", 2)).isEqualTo(conflict(1, "a"));
        assertThat(compareAndDelete("k", 0)).isEqualTo(conflict(1, "a"));
        assertThat(compareAndDelete("k", 1)).isEqualTo(DELETED);
        assertThat(engine.getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void deletingAnAbsentKeyExpectedAbsentChangesNothing() {
        assertThat(compareAndDelete("k", 0)).isEqualTo(DELETED);
        assertThat(engine.applyState(REGION).versionFloor()).isZero();
    }

    @Test
    void neverReusesAVersionOfADeletedKey() {
        swap("k", 0, "a");
        swap("k", 1, "b");
        swap("k", 2, "c");
        compareAndDelete("k", 3);
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(3);
        assertThat(swap("k", 0, "again")).isEqualTo(new CasOutcome.Swapped(4));
        assertThat(swap("k", 3, "stale")).isEqualTo(conflict(4, "again"));
    }

    @Test
    void neverReusesAVersionAfterAReopen() {
        swap("k", 0, "a");
        swap("k", 1, "b");
        compareAndDelete("k", 2);
        reopen();
        assertThat(swap("k", 0, "again")).isEqualTo(new CasOutcome.Swapped(3));
    }

    @Test
    void doesNotLowerTheFloorWhenALowerVersionIsDeleted() {
        swap("high", 0, "a");
        swap("high", 1, "b");
        swap("low", 0, "a");
        compareAndDelete("high", 2);
        compareAndDelete("low", 1);
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(2);
    }

    @Test
    void firstOfTwoCompetingSwapsInABatchWins() {
        Bytes key = Bytes.utf8("k");
        List<CasOutcome> outcomes =
                evaluate(batch ->
                        List.of(
                                batch.compareAndSwap(key, 0, Bytes.utf8("first")),
                                batch.compareAndSwap(key, 0, Bytes.utf8("second"))));
        assertThat(outcomes).containsExactly(new CasOutcome.Swapped(1), conflict(1, "first"));
        assertThat(engine.getVersioned(key)).isEqualTo(new CasValue(1, Bytes.utf8("first"), null));
    }

    @Test
    void conflictsInABatchShareTheValueUntilItChanges() {
        swap("k", 0, "a");
        swap("other", 0, "b");
        Bytes key = Bytes.utf8("k");
        List<CasOutcome> outcomes =
                evaluate(batch ->
                        List.of(
                                batch.compareAndDelete(key, 9),
                                batch.compareAndDelete(key, 9),
                                batch.compareAndDelete(Bytes.utf8("other"), 9),
                                batch.compareAndDelete(key, 9),
                                batch.compareAndSwap(key, 1, Bytes.utf8("c")),
                                batch.compareAndDelete(key, 9),
                                batch.compareAndDelete(key, 2),
                                batch.compareAndDelete(key, 9)));
        assertThat(outcomes)
                .containsExactly(
                        conflict(1, "a"),
                        conflict(1, "a"),
                        conflict(1, "b"),
                        conflict(1, "a"),
                        new CasOutcome.Swapped(2),
                        conflict(2, "c"),
                        DELETED,
                        ABSENT);
        assertThat(valueOf(outcomes.get(1))).isSameAs(valueOf(outcomes.get(0)));
    }

    private static @Nullable Bytes valueOf(CasOutcome conflict) {
        return ((CasOutcome.Conflict) conflict).currentValue();
    }

    @Test
    void seesDeletesAndFloorsOfItsOwnBatch() {
        Bytes key = Bytes.utf8("k");
        List<CasOutcome> outcomes =
                evaluate(batch ->
                        List.of(
                                batch.compareAndSwap(key, 0, Bytes.utf8("a")),
                                batch.compareAndDelete(key, 1),
                                batch.compareAndDelete(key, 1),
                                batch.compareAndSwap(key, 0, Bytes.utf8("b"))));
        assertThat(outcomes)
                .containsExactly(
                        new CasOutcome.Swapped(1), DELETED, ABSENT, new CasOutcome.Swapped(2));
    }

    @Test
    void separatesRawAndCasKeySpaces() {
        put("k", "raw");
        assertThat(swap("k", 0, "swapped")).isEqualTo(new CasOutcome.Swapped(1));
        write(batch -> batch.delete(Bytes.utf8("k")));
        assertThat(engine.get(Bytes.utf8("k"))).isNull();
        assertThat(engine.getVersioned(Bytes.utf8("k")))
                .isEqualTo(new CasValue(1, Bytes.utf8("swapped"), null));
    }

    @Test
    void acceptsEmptyValue() {
        assertThat(swap("k", 0, "")).isEqualTo(new CasOutcome.Swapped(1));
        assertThat(swap("k", 9, "x")).isEqualTo(conflict(1, ""));
    }

    @Test
    void rejectsSwapWhenVersionsAreExhausted() {
        engine.close();
        RawStore.put(
                dir,
                ColumnFamily.CAS,
                Bytes.utf8("k"),
                CasRecord.encode(new CasValue(-1, Bytes.utf8("last"), null)));
        engine = StorageEngine.open(dir, SMALL);
        assertThatThrownBy(() -> swap("k", -1, "more"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("key \"k\" has no version left above 18446744073709551615");
        assertThat(swap("k", 5, "x")).isEqualTo(conflict(-1, "last"));
        assertThat(compareAndDelete("k", -1)).isEqualTo(DELETED);
        assertThatThrownBy(() -> swap("k", 0, "more"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("no version left");
    }

    @Test
    void comparesVersionsUnsigned() {
        engine.close();
        RawStore.put(
                dir,
                ColumnFamily.CAS,
                Bytes.utf8("k"),
                CasRecord.encode(new CasValue(Long.MAX_VALUE, Bytes.utf8("a"), null)));
        engine = StorageEngine.open(dir, SMALL);
        assertThat(swap("k", Long.MAX_VALUE, "b"))
                .isEqualTo(new CasOutcome.Swapped(Long.MIN_VALUE));
        compareAndDelete("k", Long.MIN_VALUE);
        swap("low", 0, "a"); // Long.MIN_VALUE + 1
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(Long.MIN_VALUE);
        assertThat(swap("k", 0, "c")).isEqualTo(new CasOutcome.Swapped(Long.MIN_VALUE + 1));
    }

    @Test
    void swapsDurablyThroughTheEngineWithoutABatch() {
        Bytes key = Bytes.utf8("k");

        assertThat(engine.compareAndSwap(key, 0, Bytes.utf8("a")))
                .isEqualTo(new CasOutcome.Swapped(1));
        assertThat(engine.compareAndSwap(key, 1, Bytes.utf8("b")))
                .isEqualTo(new CasOutcome.Swapped(2));
        reopen();

        assertThat(engine.compareAndSwap(key, 1, Bytes.utf8("c"))).isEqualTo(conflict(2, "b"));
        assertThat(engine.getVersioned(key)).isEqualTo(new CasValue(2, Bytes.utf8("b"), null));
    }

    @Test
    void unconditionalPutFollowsTheVersionRule() {
        Bytes key = Bytes.utf8("k");

        assertThat(putVersioned(key)).isEqualTo(1);
        assertThat(putVersioned(key)).isEqualTo(2);
        compareAndDelete("k", 2);

        assertThat(putVersioned(key)).isEqualTo(3);
        assertThat(swap("k", 3, "b")).isEqualTo(new CasOutcome.Swapped(4));
    }

    private long putVersioned(Bytes key) {
        return evaluate(batch -> batch.putVersioned(key, key, ExpiryChange.KEEP));
    }

    @Test
    void readsSeveralVersionedKeysInRequestOrderWithinTheByteLimit() {
        swap("a", 0, "1");
        swap("c", 0, "2");
        swap("c", 1, "3");
        put("b", "raw");
        List<Bytes> keys = List.of(Bytes.utf8("c"), Bytes.utf8("b"), Bytes.utf8("a"));
        CasEntry c = new CasEntry(Bytes.utf8("c"), 2, Bytes.utf8("3"), null);
        CasEntry a = new CasEntry(Bytes.utf8("a"), 1, Bytes.utf8("1"), null);

        assertThat(engine.getAllVersioned(keys, 20)).isEqualTo(new BatchPage<>(List.of(c, a), 3));
        assertThat(engine.getAllVersioned(keys, 19)).isEqualTo(new BatchPage<>(List.of(c), 2));
    }
}
