package io.flaredb.storage.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Runs against every column family that is declared as replicated, so a new one is covered without
 * changes to snapshots, checksums or replica destruction.
 */
final class ReplicatedFamiliesTest extends EngineFixture {
    private static final RegionId NEIGHBOR = new RegionId(8);
    private static final KeyRange RANGE = new KeyRange(Bytes.utf8("b"), Bytes.utf8("d"));
    private static final KeyRange NEIGHBOR_RANGE = new KeyRange(Bytes.utf8("d"), Bytes.EMPTY);
    private static final byte[] VALUE = CasRecord.encode(new CasValue(1, Bytes.utf8("v"), null));

    @TempDir Path otherDir;

    static List<ColumnFamily> replicated() {
        return ColumnFamily.replicated();
    }

    private static Bytes key(ColumnFamily family, RegionId region, KeyRange range) {
        return family.rangeOf(region, range).startInclusive().next();
    }

    /** Stores one entry for the region and one for its neighbor. */
    private void populate(ColumnFamily family) {
        engine.close();
        byte[] value =
                family == ColumnFamily.EXPIRY
                        ? CasRecord.encodeIndexEntry(new KeyExpiry.Deadline(1))
                        : VALUE;
        RawStore.put(dir, family, key(family, REGION, RANGE), value);
        RawStore.put(dir, family, key(family, NEIGHBOR, NEIGHBOR_RANGE), value);
        engine = StorageEngine.open(dir, SMALL);
    }

    private static long checksum(StorageEngine of, RegionId region, KeyRange range) {
        return of.exporter()
                .checksum(region, range, Canonicalizer.AS_STORED, () -> false, Runnable::run)
                .join()
                .checksum();
    }

    private void installRangeInto(StorageEngine target) {
        Path staging = engine.staging("out");
        SnapshotFiles files = engine.exporter().export(REGION, RANGE, staging, () -> false);
        target.installer().install(REGION, RANGE, files, 0, new byte[] {1}, () -> {});
    }

    @Test
    void storeMetadataIsNotReplicated() {
        assertThat(ColumnFamily.replicated())
                .contains(ColumnFamily.RAW, ColumnFamily.CAS, ColumnFamily.REQUESTS)
                .doesNotContain(ColumnFamily.RAFT_STATE);
        assertThatThrownBy(() ->
                        new SnapshotFiles(
                                ApplyState.NONE, Map.of(ColumnFamily.RAFT_STATE, List.of())))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @ParameterizedTest
    @MethodSource("replicated")
    void snapshotTransfersOnlyTheRegionsEntries(ColumnFamily family) {
        populate(family);

        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            assertThat(checksum(other, REGION, RANGE) == checksum(engine, REGION, RANGE))
                    .as("the checksum ignores the entry")
                    .isEqualTo(family == ColumnFamily.HISTORY);
            installRangeInto(other);
            assertThat(checksum(other, REGION, RANGE)).isEqualTo(checksum(engine, REGION, RANGE));
        }

        assertThat(RawStore.keys(otherDir, family))
                .containsExactly(key(family, REGION, RANGE).unsafeArray());
    }

    @ParameterizedTest
    @MethodSource("replicated")
    void destroyDeletesOnlyTheRegionsEntries(ColumnFamily family) {
        populate(family);
        long neighbor = checksum(engine, NEIGHBOR, NEIGHBOR_RANGE);

        engine.destroyer().destroy(REGION, RANGE);

        assertThat(checksum(engine, NEIGHBOR, NEIGHBOR_RANGE)).isEqualTo(neighbor);
        engine.close();
        assertThat(RawStore.keys(dir, family))
                .containsExactly(key(family, NEIGHBOR, NEIGHBOR_RANGE).unsafeArray());
    }

    @Test
    void snapshotCarriesTheHighestVersion() {
        swap("b", 0, "1");
        swap("b", 1, "2");

        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            installRangeInto(other);
            write(
                    other,
                    batch -> {
                        batch.deleteRangeVersioned(RANGE);
                        assertThat(
                                        batch.putVersioned(
                                                Bytes.utf8("b"), Bytes.EMPTY, ExpiryChange.KEEP))
                                .isEqualTo(3);
                    });
        }
    }

    @Test
    void snapshotAndChecksumIncludeTheVersionBase() {
        swap("b", 0, "1");
        long withoutBase = checksum(engine, REGION, RANGE);
        write(engine, batch -> batch.raiseVersionBase(100));
        assertThat(checksum(engine, REGION, RANGE)).isNotEqualTo(withoutBase);

        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            installRangeInto(other);
            assertThat(checksum(other, REGION, RANGE)).isEqualTo(checksum(engine, REGION, RANGE));
            write(
                    other,
                    batch ->
                            assertThat(
                                            batch.putVersioned(
                                                    Bytes.utf8("b"),
                                                    Bytes.EMPTY,
                                                    ExpiryChange.KEEP))
                                    .isEqualTo(101));
        }
    }
}
