package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.snapshot.Canonicalizer;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests the stored form of expiries, leases and region variables. */
final class ExpiryFormatTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");
    private static final Bytes LEASE = Bytes.utf8("0123456789abcdef");

    @TempDir Path otherDir;

    enum State {
        TTL,
        ATTACHMENT,
        LEASE_RECORD,
        REGION_TIME,
        LEASE_SEQUENCE,
        WATCHED;

        void writeTo(StorageBatch batch) {
            switch (this) {
                case TTL -> batch.putVersioned(KEY, VALUE, new ExpiryChange.After(5));
                case ATTACHMENT -> batch.putVersioned(KEY, VALUE, new ExpiryChange.Attach(LEASE));
                case LEASE_RECORD -> batch.putLease(LEASE, VALUE);
                case REGION_TIME, LEASE_SEQUENCE, WATCHED ->
                        batch.raise(RegionVariable.valueOf(name()), 1);
            }
        }
    }

    @ParameterizedTest
    @EnumSource
    void stateSurvivesARestartAndASnapshot(State state) {
        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            write(state::writeTo);
            ApplyState written = engine.applyState(REGION);
            reopen();
            assertThat(checksum(engine)).isNotEqualTo(checksum(other));

            installInto(other);

            assertThat(checksum(other)).isEqualTo(checksum(engine));
            assertThat(other.applyState(REGION)).isEqualTo(written);
            assertThat(other.getVersioned(KEY)).isEqualTo(engine.getVersioned(KEY));
            assertThat(other.getLease(LEASE)).isEqualTo(engine.getLease(LEASE));
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"TTL", "LEASE_RECORD", "REGION_TIME"})
    void snapshotReplacesStateThatItDoesNotHave(State state) {
        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            write(other, state::writeTo);

            installInto(other);

            assertThat(checksum(other)).isEqualTo(checksum(engine));
        }
    }

    @Test
    void detectsLossOfAColumnFamily() {
        write(State.TTL::writeTo);
        engine.close();
        RawStore.dropFamily(dir, ColumnFamily.EXPIRY);

        assertThatThrownBy(this::reopen)
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageEndingWith("has lost the column family expiry");
    }

    @Test
    void scansCountsAndRangeDeletesIgnoreLeases() {
        write(State.LEASE_RECORD::writeTo);
        assertThat(engine.scanVersioned(new RangeScan(KeyRange.ALL, 1, 1)).entries()).isEmpty();
        assertThat(engine.countVersioned(KeyRange.ALL, 1).count()).isZero();

        write(batch -> {
            batch.deleteRange(KeyRange.ALL);
            batch.deleteRangeVersioned(KeyRange.ALL);
        });

        assertThat(engine.scanLeases(KeyRange.ALL, 1, 1).entries())
                .containsExactly(new RawEntry(LEASE, VALUE));
    }

    @Test
    void largeRangeDeleteClearsTheIndex() {
        write(batch -> {
            for (int i = 0; i < 2_000; i++) {
                batch.putVersioned(Bytes.utf8("a" + i), VALUE, new ExpiryChange.After(5));
            }
            State.TTL.writeTo(batch);
        });

        write(batch -> batch.deleteRangeVersioned(KeyRange.startingWith(Bytes.utf8("a"))));

        assertThat(engine.scanExpiries(KeyRange.ALL, 10, 1_000).entries())
                .containsExactly(new ExpiryEntry(KEY, new KeyExpiry.Deadline(5)));
    }

    private static long checksum(StorageEngine of) {
        return of.exporter()
                .checksum(REGION, KeyRange.ALL, Canonicalizer.AS_STORED, () -> false, Runnable::run)
                .join()
                .checksum();
    }
}
