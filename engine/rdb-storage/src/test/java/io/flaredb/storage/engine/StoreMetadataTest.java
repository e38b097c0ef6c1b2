package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageStats;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Tests the stored metadata of a store and its regions. */
final class StoreMetadataTest extends EngineFixture {
    private static final UUID ID = UUID.fromString("0190b3e0-1111-7222-8333-944455556666");

    @Test
    void hasNoIdentityUntilOneIsWritten() {
        assertThat(engine.identity()).isEmpty();
        StoreIdentity identity = new StoreIdentity(ProcessRole.STORE, ID, -3, 4);
        engine.writeIdentity(identity);
        assertThat(engine.identity()).contains(identity);
        reopen();
        assertThat(engine.identity()).contains(identity);
    }

    @Test
    void fillsInUnassignedIdentityFields() {
        engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, ID, 0, 0));
        engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, ID, 9, 0));
        engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, ID, 9, 2));
        assertThat(engine.identity()).contains(new StoreIdentity(ProcessRole.STORE, ID, 9, 2));
    }

    @Test
    void rejectsConflictingIdentity() {
        StoreIdentity identity = new StoreIdentity(ProcessRole.STORE, ID, 9, 2);
        engine.writeIdentity(identity);
        assertRejected(new StoreIdentity(ProcessRole.PLACEMENT_DRIVER, ID, 9, 2));
        assertRejected(new StoreIdentity(ProcessRole.STORE, UUID.randomUUID(), 9, 2));
        assertRejected(new StoreIdentity(ProcessRole.STORE, ID, 8, 2));
        assertRejected(new StoreIdentity(ProcessRole.STORE, ID, 9, 3));
        assertRejected(new StoreIdentity(ProcessRole.STORE, ID, 0, 2));
        assertThat(engine.identity()).contains(identity);
    }

    @Test
    void rejectsDirectoryOfAnotherRole() {
        engine.writeIdentity(new StoreIdentity(ProcessRole.PLACEMENT_DRIVER, ID, 9, 0));
        engine.close();
        assertThatThrownBy(() -> StorageEngine.open(dir, SMALL, ProcessRole.STORE))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessage(
                        "data directory %s belongs to a placement driver, not to a store"
                                .formatted(dir.toAbsolutePath()));
        engine = StorageEngine.open(dir, SMALL, ProcessRole.PLACEMENT_DRIVER);
    }

    @Test
    void persistsRegionDescriptors() {
        RegionId highest = new RegionId(-1);
        engine.putRegion(REGION, new byte[] {1, 2});
        engine.putRegion(REGION, new byte[] {3});
        engine.putRegion(highest, new byte[] {});
        reopen();
        assertThat(engine.regions()).containsOnlyKeys(REGION, highest);
        assertThat(engine.regions().get(REGION)).containsExactly(3);
        assertThat(engine.regions().get(highest)).isEmpty();
    }

    @Test
    void copiesDescriptorArrays() {
        byte[] descriptor = {1};
        engine.putRegion(REGION, descriptor);
        descriptor[0] = 2;
        engine.regions().values().forEach(given -> given[0] = 3);
        assertThat(engine.regions().get(REGION)).containsExactly(1);
    }

    @Test
    void removeRegionDeletesItsMetadata() {
        engine.putRegion(REGION, new byte[] {1});
        swap("k", 0, "a");
        compareAndDelete("k", 1);
        engine.removeRegion(REGION);
        assertRegionRemoved();
        reopen();
        assertRegionRemoved();
    }

    @Test
    void rejectsRegionIdZero() {
        assertThatThrownBy(() -> engine.putRegion(RegionId.STORE, new byte[0]))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("region ID is 0; it must be at least 1");
        assertThatThrownBy(() -> engine.removeRegion(RegionId.STORE))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void commitsBatchForStoreRegionId() {
        engine.writeIdentity(new StoreIdentity(ProcessRole.PLACEMENT_DRIVER, ID, 9, 0));
        try (StorageBatch batch = engine.newBatch(RegionId.STORE)) {
            at(batch, 1).put(Bytes.utf8("k"), Bytes.utf8("v"));
            batch.commit();
        }
        reopen();
        assertThat(engine.appliedIndex(RegionId.STORE)).isEqualTo(1);
        assertThat(engine.identity()).isPresent();
        assertThat(engine.regions()).isEmpty();
    }

    @Test
    void reportsItsSizesAndHealth() {
        put("k", "v");
        StorageStats stats = engine.stats();
        assertThat(stats.freeDiskBytes()).isPositive();
        assertThat(stats.sstBytes()).isZero();
        assertThat(engine.spaceGuard().notWritableReason()).isNull();
        reopen();
        assertThat(engine.stats().sstBytes()).isPositive();
    }

    private void assertRegionRemoved() {
        assertThat(engine.regions()).isEmpty();
        assertThat(engine.appliedIndex(REGION)).isZero();
        assertThat(engine.applyState(REGION).versionFloor()).isZero();
    }

    private void assertRejected(StoreIdentity other) {
        assertThatThrownBy(() -> engine.writeIdentity(other))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(dir.toAbsolutePath().toString());
    }
}
