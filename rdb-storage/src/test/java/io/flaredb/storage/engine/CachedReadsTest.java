package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineTest;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/** Where records come from that were read before, and when no more. */
final class CachedReadsTest extends EngineTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final int TOGETHER = 8;
    private static final int OTHERS = 20_000; // several times what the cache has room for

    @TempDir Path elsewhere;

    @Test
    void aRecordThatWasReadIsNotSoughtAgainUntilTheDatabaseIsReopened() {
        try (DataDirectory folder = DataDirectory.lock(elsewhere);
                RocksHandle live = RocksHandle.open(folder, SMALL)) {
            KvReader reader = new KvReader(live);
            for (ColumnFamily family : new ColumnFamily[] {ColumnFamily.RAW, ColumnFamily.CAS}) {
                writeBehindTheCache(live, family, 1);
            }
            assertThat(reader.get(KEY)).isEqualTo(stored(1));
            assertThat(reader.getVersionedFromMemory(KEY)).isEqualTo(record(1));
            for (ColumnFamily family : new ColumnFamily[] {ColumnFamily.RAW, ColumnFamily.CAS}) {
                writeBehindTheCache(live, family, 2);
            }
            assertThat(reader.get(KEY)).isEqualTo(stored(1));
            assertThat(reader.getFromMemory(KEY)).isEqualTo(stored(1));
            assertThat(reader.getVersioned(KEY)).isEqualTo(record(1));
            assertThat(reader.getVersionedFromMemory(KEY)).isEqualTo(record(1));
            live.reopen();
            assertThat(reader.get(KEY)).isEqualTo(stored(2));
            assertThat(reader.getVersioned(KEY)).isEqualTo(record(2));
        }
    }

    private static CasValue record(long version) {
        return new CasValue(version, KEY);
    }

    private static Bytes stored(long version) {
        return Bytes.wrap(CasRecord.encode(record(version)));
    }

    private static void writeBehindTheCache(RocksHandle live, ColumnFamily family, long version) {
        live.<@Nullable Void>use(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                batch.put(
                        database.handle(family), KEY.unsafeArray(), stored(version).unsafeArray());
                database.write(batch);
                return null;
            } catch (RocksDBException e) {
                throw new AssertionError(e);
            }
        });
    }

    @Test
    void anInstallationReplacesWhatWasRead() {
        put("k", "old");
        put("gone", "old");
        swap("k", 0, "old");
        readAll();
        try (StorageEngine source = StorageEngine.open(elsewhere.resolve("data"), SMALL)) {
            try (StorageBatch batch = source.replicas().newBatch(REGION)) {
                at(batch, 8).put(KEY, Bytes.utf8("new"));
                at(batch, 9).compareAndSwap(KEY, 0, Bytes.utf8("new"));
                batch.commit();
            }
            SnapshotFiles tables =
                    source.replicas()
                            .export(
                                    REGION,
                                    KeyRange.ALL,
                                    source.replicas().staging("out"),
                                    () -> false);
            engine.replicas().install(REGION, KeyRange.ALL, tables, 9, new byte[] {1}, () -> {});
        }
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("new"));
        assertThat(engine.get(Bytes.utf8("gone"))).isNull();
        assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(1, Bytes.utf8("new")));
    }

    @Test
    void nothingIsReadOfARegionThatWasDestroyed() {
        put("k", "old");
        put("gone", "old");
        swap("k", 0, "old");
        readAll();
        engine.replicas().destroy(REGION, KeyRange.ALL);
        assertThat(engine.get(KEY)).isNull();
        assertThat(engine.getFromMemory(Bytes.utf8("gone"))).isNull();
        assertThat(engine.getVersioned(KEY)).isNull();
    }

    /**
     * Records go from one place to the next all the time: they wait for RocksDB, are cached, are
     * dropped for others that are read. Whoever has seen one of a batch sees the others.
     */
    @Test
    @Timeout(60)
    void noReadGoesBackWhileRecordsMove() throws Exception {
        long seed = System.nanoTime();
        StorageOptions options = new StorageOptions(8 << 20, 1 << 20, 64 << 10);
        AtomicBoolean done = new AtomicBoolean();
        try (StorageEngine moving = StorageEngine.open(elsewhere.resolve("data"), options)) {
            List<FutureTask<Long>> readers = new ArrayList<>();
            for (int i = 0; i < 2; i++) {
                Random random = new Random(seed + i);
                readers.add(new FutureTask<>(() -> readUntil(done, moving, random)));
                Thread.ofPlatform().daemon().start(readers.getLast());
            }
            Random random = new Random(seed - 1);
            for (int n = 1; n <= 30_000; n++) {
                Bytes value = Bytes.wrap(ByteBuffer.allocate(Integer.BYTES).putInt(n).array());
                List<RawEntry> batch = new ArrayList<>();
                for (int key = 0; key < TOGETHER; key++) {
                    batch.add(new RawEntry(key(key), value));
                }
                batch.add(new RawEntry(key(TOGETHER + random.nextInt(OTHERS)), value));
                try (StorageBatch written = moving.replicas().newBatch(REGION)) {
                    at(written, n).putAll(batch);
                    written.commit();
                }
            }
            done.set(true);
            for (FutureTask<Long> reader : readers) {
                assertThat(reader.get()).as("reads, seed %d", seed).isPositive();
            }
        }
    }

    private static long readUntil(AtomicBoolean done, StorageEngine moving, Random random) {
        int last = 0;
        long reads = 0;
        for (; !done.get(); reads++) {
            Bytes seen = moving.get(key(random.nextInt(TOGETHER)));
            int number = seen == null ? 0 : ByteBuffer.wrap(seen.unsafeArray()).getInt();
            assertThat(number).isGreaterThanOrEqualTo(last);
            last = number;
            moving.get(key(TOGETHER + random.nextInt(OTHERS)));
        }
        return reads;
    }

    private static Bytes key(int number) {
        return Bytes.utf8("key-" + number);
    }

    private void readAll() {
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("old"));
        assertThat(engine.get(Bytes.utf8("gone"))).isEqualTo(Bytes.utf8("old"));
        assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(1, Bytes.utf8("old")));
    }

    @Test
    void refusesToReadAfterTheCloseWhatWasReadBefore() {
        put("k", "v");
        assertThat(engine.get(KEY)).isNotNull();
        engine.close();
        assertThatThrownBy(() -> engine.get(KEY))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageEndingWith("is closed");
        assertThatThrownBy(() -> engine.getFromMemory(KEY))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageEndingWith("is closed");
    }
}
