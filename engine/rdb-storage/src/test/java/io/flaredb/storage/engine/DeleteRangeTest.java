package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Tests range deletion in both physical forms: point deletes and a range tombstone. */
final class DeleteRangeTest extends EngineFixture {
    private static final KeyRange RANGE = KeyRange.startingWith(Bytes.utf8("p/"));
    private static final Bytes BELOW = Bytes.utf8("p.");
    private static final Bytes FIRST = RANGE.startInclusive();
    private static final Bytes INSIDE = Bytes.utf8("p/k");
    private static final Bytes END = RANGE.endExclusive();
    private static final Bytes OLD = Bytes.utf8("old");
    private static final Bytes NEW = Bytes.utf8("new");

    enum Form {
        POINT_DELETES(3),
        TOMBSTONE(1_100);

        final int keys;

        Form(int keys) {
            this.keys = keys;
        }
    }

    /** Commits to the write buffer, as a replica does. */
    private void replicate(Consumer<StorageBatch> writes) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            writes.accept(at(batch, engine.appliedIndex(REGION) + 1));
            batch.commit();
        }
    }

    private static void putBoth(StorageBatch batch, Bytes key, Bytes value) {
        batch.put(key, value);
        batch.putVersioned(key, value, ExpiryChange.KEEP);
    }

    private static void deleteBoth(StorageBatch batch) {
        batch.deleteRange(RANGE);
        batch.deleteRangeVersioned(RANGE);
    }

    private void fill(Form form) {
        replicate(batch -> {
            List.of(BELOW, FIRST, INSIDE, END).forEach(key -> putBoth(batch, key, OLD));
            for (int i = 0; i < form.keys; i++) {
                putBoth(batch, Bytes.utf8("p/" + i), OLD);
            }
        });
    }

    private void assertKeys(Bytes... expected) {
        assertThat(engine.scan(KeyRange.ALL, 10_000, Long.MAX_VALUE).entries())
                .extracting(RawEntry::key)
                .containsExactly(expected);
        assertThat(
                        engine.scanVersioned(new RangeScan(KeyRange.ALL, 10_000, Long.MAX_VALUE))
                                .entries())
                .extracting(CasEntry::key)
                .containsExactly(expected);
    }

    private void assertValue(Bytes key, @Nullable Bytes expected) {
        CasValue versioned = engine.getVersioned(key);
        assertThat(engine.get(key)).isEqualTo(expected);
        assertThat(versioned == null ? null : versioned.value()).isEqualTo(expected);
    }

    @ParameterizedTest
    @EnumSource
    void deletesEntriesThatAreStillInTheWriteBuffer(Form form) {
        fill(form);

        replicate(DeleteRangeTest::deleteBoth);

        assertValue(INSIDE, null);
        assertKeys(BELOW, END);
        reopen();
        assertKeys(BELOW, END);
    }

    @ParameterizedTest
    @EnumSource
    void deletesEarlierWritesOfTheBatchAndKeepsLaterOnes(Form form) {
        fill(form);
        Bytes earlier = Bytes.utf8("p/earlier");

        replicate(batch -> {
            putBoth(batch, earlier, NEW);
            deleteBoth(batch);
            putBoth(batch, FIRST, NEW);
            deleteBoth(batch);
            putBoth(batch, INSIDE, NEW);
        });

        assertValue(earlier, null);
        assertValue(FIRST, null);
        assertValue(INSIDE, NEW);
        assertKeys(BELOW, INSIDE, END);
    }

    @ParameterizedTest
    @CsvSource({"POINT_DELETES,false", "POINT_DELETES,true", "TOMBSTONE,false", "TOMBSTONE,true"})
    void doesNotServeDeletedEntriesFromTheRowCache(Form form, boolean sync) {
        fill(form);
        engine.replicas().flush();
        assertValue(INSIDE, OLD); // fills the row cache
        assertValue(END, OLD);

        if (sync) {
            write(DeleteRangeTest::deleteBoth);
        } else {
            replicate(DeleteRangeTest::deleteBoth);
        }

        assertValue(INSIDE, null);
        engine.replicas().flush(); // the write buffer no longer hides the row cache
        assertValue(INSIDE, null);
        assertValue(END, OLD);
    }

    @ParameterizedTest
    @EnumSource
    void neverReusesAVersionOfADeletedRange(Form form) {
        fill(form);
        replicate(batch -> batch.putVersioned(INSIDE, OLD, ExpiryChange.KEEP)); // version 2
        reopen();

        replicate(batch -> {
            batch.deleteRangeVersioned(RANGE);
            assertThat(batch.compareAndSwap(INSIDE, 2, NEW))
                    .isEqualTo(new CasOutcome.Conflict(0, null));
            assertThat(batch.compareAndSwap(INSIDE, 0, NEW)).isEqualTo(new CasOutcome.Swapped(3));
            batch.deleteRangeVersioned(RANGE);
        });
        reopen();

        assertThat(swap("p/k", 0, "again")).isEqualTo(new CasOutcome.Swapped(4));
        assertThat(swap("p.", 1, "outside")).isEqualTo(new CasOutcome.Swapped(2));
    }

    @Test
    void keepsTheKeySpacesSeparate() {
        fill(Form.POINT_DELETES);

        replicate(batch -> batch.deleteRange(KeyRange.ALL));

        assertThat(engine.count(KeyRange.ALL, 100).count()).isZero();
        assertThat(engine.countVersioned(KeyRange.ALL, 100).count()).isEqualTo(7);
        assertThat(engine.applyState(REGION).versionFloor()).isZero();
    }

    @ParameterizedTest
    @EnumSource
    void unboundedRangeIncludesTheLargestKey(Form form) {
        byte[] largest = new byte[SizeLimits.MAX_KEY_BYTES];
        Arrays.fill(largest, (byte) 0xff);
        fill(form);
        replicate(batch -> putBoth(batch, Bytes.wrap(largest), OLD));

        replicate(batch -> {
            batch.deleteRange(KeyRange.ALL);
            batch.deleteRangeVersioned(KeyRange.ALL);
        });

        assertKeys();
    }

    @Test
    void invertedRangeChangesNothing() {
        fill(Form.POINT_DELETES);

        replicate(batch -> {
            batch.deleteRange(new KeyRange(END, FIRST));
            batch.deleteRangeVersioned(new KeyRange(END, FIRST));
        });

        assertValue(INSIDE, OLD);
        assertThat(engine.applyState(REGION).versionFloor()).isZero();
    }

    @Test
    void rejectsAnOversizedBound() {
        KeyRange range =
                new KeyRange(Bytes.EMPTY, Bytes.wrap(new byte[SizeLimits.MAX_BOUND_BYTES + 1]));

        assertThatThrownBy(() -> replicate(batch -> batch.deleteRange(range)))
                .hasMessage("range bound is 4098 bytes; the maximum is 4097");
    }

    @Test
    void writesRangeTombstonesOnlyForLargeRanges() throws RocksDBException {
        for (int i = 0; i < 300; i++) {
            fill(Form.POINT_DELETES);
            replicate(DeleteRangeTest::deleteBoth);
            replicate(DeleteRangeTest::deleteBoth); // the range is empty now
        }
        assertThat(flushedRawTombstones()).isZero();

        fill(Form.TOMBSTONE);
        replicate(DeleteRangeTest::deleteBoth);

        assertThat(flushedRawTombstones()).isEqualTo(1);
    }

    private long flushedRawTombstones() throws RocksDBException {
        engine.close();
        long tombstones = 0;
        try (RocksDB rocks = RocksDB.openReadOnly(dir.toString())) {
            for (var table : rocks.getPropertiesOfAllTables().values()) {
                tombstones += table.getNumRangeDeletions();
            }
        }
        engine = StorageEngine.open(dir, SMALL);
        return tombstones;
    }
}
