package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.time.Duration;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

final class StorageBatchTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    @Test
    void writesNothingBeforeTheCommit() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 1).put(KEY, VALUE);
            at(batch, 2).compareAndSwap(KEY, 0, VALUE);
            assertThat(engine.get(KEY)).isNull();
            assertThat(engine.getVersioned(KEY)).isNull();
            assertThat(engine.appliedIndex(REGION)).isZero();
            batch.commit();
            assertThat(engine.get(KEY)).isEqualTo(VALUE);
            assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(1, VALUE, null));
            assertThat(engine.appliedIndex(REGION)).isEqualTo(2);
        }
    }

    @Test
    void discardsUncommittedBatch() {
        swap("k", 0, "old");
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 2).put(KEY, VALUE);
            at(batch, 3).compareAndDelete(KEY, 1);
        }
        assertThat(engine.get(KEY)).isNull();
        assertThat(swap("k", 1, "new")).isEqualTo(new CasOutcome.Swapped(2));
        assertThat(engine.applyState(REGION).versionFloor()).isZero();
        assertThat(engine.appliedIndex(REGION)).isEqualTo(2);
    }

    @Test
    void committedWritesSurviveReopen() {
        put("raw", "1");
        swap("k", 0, "a");
        compareAndDelete("k", 1);
        swap("k", 0, "b");
        reopen();
        assertThat(engine.get(Bytes.utf8("raw"))).isEqualTo(Bytes.utf8("1"));
        assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(2, Bytes.utf8("b"), null));
        assertThat(engine.appliedIndex(REGION)).isEqualTo(4);
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(1);
    }

    @Test
    void isUsableAfterConflict() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 1).compareAndSwap(KEY, 9, VALUE);
            at(batch, 2).put(KEY, VALUE);
            batch.commit();
        }
        assertThat(engine.get(KEY)).isEqualTo(VALUE);
        assertThat(engine.getVersioned(KEY)).isNull();
        assertThat(engine.appliedIndex(REGION)).isEqualTo(2);
    }

    @Test
    void isUsableAfterRejectedWrite() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 1).put(KEY, VALUE);
            assertThatThrownBy(() -> batch.delete(Bytes.EMPTY))
                    .isInstanceOf(IllegalArgumentException.class);
            at(batch, 2).put(Bytes.utf8("b"), VALUE);
            batch.commit();
        }
        assertThat(engine.scan(KeyRange.ALL, 10, 1_000).entries()).hasSize(2);
        assertThat(engine.appliedIndex(REGION)).isEqualTo(2);
    }

    @Test
    void rejectsAlreadyAppliedIndex() {
        put("k", "v");
        try (StorageBatch batch = engine.newBatch(REGION)) {
            assertThatThrownBy(() -> at(batch, 1).put(KEY, VALUE))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessage("entry 1 of region 7 is already applied; the applied index is 1");
            at(batch, 5).put(KEY, VALUE);
            assertThatThrownBy(() -> at(batch, 5).put(KEY, VALUE))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessage("entry 5 of region 7 is already applied; the applied index is 5");
        }
    }

    @Test
    void commitsSeveralWritesUnderOneIndex() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            batch.advanceTo(3);
            batch.put(KEY, VALUE);
            batch.compareAndSwap(KEY, 0, VALUE);
            assertThat(batch.compareAndSwap(KEY, 1, VALUE)).isEqualTo(new CasOutcome.Swapped(2));
            assertThatThrownBy(() -> batch.advanceTo(2))
                    .isInstanceOf(IllegalArgumentException.class);
            at(batch, 4).put(KEY, VALUE);
            batch.commit();
        }

        assertThat(engine.appliedIndex(REGION)).isEqualTo(4);
        try (StorageBatch batch = engine.newBatch(REGION)) {
            assertThatThrownBy(() -> batch.advanceTo(4))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessage("entry 4 of region 7 is already applied; the applied index is 4");
        }
    }

    @Test
    void rejectsRegionStateInAColumnFamilyOfUserKeys() {
        WriteSet changes = new WriteSet();
        changes.add(new Mutation(ColumnFamily.CAS, KEY, new byte[0]));

        assertThatThrownBy(() -> write(batch -> batch.writeRegionState(changes)))
                .hasMessage("column family cas is not keyed by region");
    }

    @Test
    void tracksApplyStatePerRegion() {
        RegionId other = new RegionId(8);
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 4).compareAndSwap(KEY, 0, VALUE);
            at(batch, 5).compareAndDelete(KEY, 1);
            batch.commit();
        }
        try (StorageBatch batch = engine.newBatch(other)) {
            at(batch, 1).compareAndSwap(Bytes.utf8("other"), 0, VALUE);
            batch.commit();
        }
        reopen();
        assertThat(engine.appliedIndex(REGION)).isEqualTo(5);
        assertThat(engine.applyState(REGION).versionFloor()).isEqualTo(1);
        assertThat(engine.appliedIndex(other)).isEqualTo(1);
        assertThat(engine.applyState(other).versionFloor()).isZero();
        assertThat(engine.getVersioned(Bytes.utf8("other")))
                .isEqualTo(new CasValue(1, VALUE, null));
    }

    @Test
    void cannotBeUsedAfterTheCommit() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            batch.commit();
            assertThatThrownBy(batch::commit).isInstanceOf(IllegalStateException.class);
            assertThatThrownBy(() -> at(batch, 1).put(KEY, VALUE))
                    .isInstanceOf(IllegalStateException.class);
        }
    }

    @Test
    void rejectsSecondBatchOnSameThread() {
        try (StorageBatch batch = engine.newBatch(REGION)) {
            assertThatThrownBy(() -> engine.newBatch(REGION))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessage("this thread already has an open batch");
            batch.close();
            batch.close();
        }
        put("k", "v");
    }

    @Test
    void blocksOtherWriters() throws Exception {
        FutureTask<CasOutcome> swap = new FutureTask<>(() -> swap("k", 0, "late"));
        Thread other = Thread.ofPlatform().unstarted(swap);
        try (StorageBatch batch = engine.newBatch(REGION)) {
            at(batch, 1).compareAndSwap(KEY, 0, VALUE);
            other.start();
            await().atMost(Duration.ofSeconds(60))
                    .until(() -> other.getState() == Thread.State.WAITING);
            batch.commit();
        }
        assertThat(swap.get()).isEqualTo(conflict(1, "v"));
    }
}
