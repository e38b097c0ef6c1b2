package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testlog.TestSeed;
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

/** Tests when reads are served from the row cache and when it is invalidated. */
final class CachedReadsTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final int HOT_KEYS = 8;
    private static final int COLD_KEYS = 20_000; // several times the cache's capacity

    @TempDir Path otherDir;

    @Test
    void servesCachedEntryUntilReopen() {
        try (DataDirectory directory = DataDirectory.lock(otherDir);
                RocksHandle rocks = RocksHandle.open(directory, SMALL)) {
            KvReader reader = new KvReader(rocks);
            for (ColumnFamily family : new ColumnFamily[] {ColumnFamily.RAW, ColumnFamily.CAS}) {
                writeBypassingCache(rocks, family, 1);
            }
            assertThat(reader.get(KEY)).isEqualTo(stored(1));
            assertThat(reader.getVersioned(KEY)).isEqualTo(record(1));
            for (ColumnFamily family : new ColumnFamily[] {ColumnFamily.RAW, ColumnFamily.CAS}) {
                writeBypassingCache(rocks, family, 2);
            }
            assertThat(reader.get(KEY)).isEqualTo(stored(1));
            assertThat(reader.getFromMemory(KEY)).isEqualTo(stored(1));
            assertThat(reader.getVersioned(KEY)).isEqualTo(record(1));
            assertThat(reader.getVersionedFromMemory(KEY)).isEqualTo(record(1));
            rocks.reopen();
            assertThat(reader.get(KEY)).isEqualTo(stored(2));
            assertThat(reader.getVersioned(KEY)).isEqualTo(record(2));
        }
    }

    private static CasValue record(long version) {
        return new CasValue(version, KEY, null);
    }

    private static Bytes stored(long version) {
        return Bytes.wrap(CasRecord.encode(record(version)));
    }

    private static void writeBypassingCache(RocksHandle rocks, ColumnFamily family, long version) {
        rocks.<@Nullable Void>use(database -> {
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
    void snapshotInstallInvalidatesCache() {
        put("k", "old");
        put("gone", "old");
        swap("k", 0, "old");
        readAll();
        try (StorageEngine source = StorageEngine.open(otherDir.resolve("data"), SMALL)) {
            try (StorageBatch batch = source.replicas().newBatch(REGION)) {
                at(batch, 8).put(KEY, Bytes.utf8("new"));
                at(batch, 9).compareAndSwap(KEY, 0, Bytes.utf8("new"));
                batch.commit();
            }
            SnapshotFiles files =
                    source.exporter()
                            .export(REGION, KeyRange.ALL, source.staging("out"), () -> false);
            engine.installer().install(REGION, KeyRange.ALL, files, 9, new byte[] {1}, () -> {});
        }
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("new"));
        assertThat(engine.get(Bytes.utf8("gone"))).isNull();
        assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(1, Bytes.utf8("new"), null));
    }

    @Test
    void destroyInvalidatesCache() {
        put("k", "old");
        put("gone", "old");
        swap("k", 0, "old");
        readAll();
        engine.destroyer().destroy(REGION, KeyRange.ALL);
        assertThat(engine.get(KEY)).isNull();
        assertThat(engine.getFromMemory(Bytes.utf8("gone"))).isNull();
        assertThat(engine.getVersioned(KEY)).isNull();
    }

    /**
     * Entries constantly move between the write buffer, RocksDB and the row cache. A reader that
     * has seen one entry of a batch must see the others.
     */
    @Test
    @Timeout(60)
    void readsStayMonotonicDuringDrainsAndEvictions() throws Exception {
        long seed = TestSeed.get();
        StorageOptions options = new StorageOptions(8 << 20, 1 << 20, 64 << 10);
        AtomicBoolean done = new AtomicBoolean();
        try (StorageEngine store = StorageEngine.open(otherDir.resolve("data"), options)) {
            List<FutureTask<Long>> readers = new ArrayList<>();
            for (int i = 0; i < 2; i++) {
                Random random = new Random(seed + i);
                readers.add(new FutureTask<>(() -> readUntil(done, store, random)));
                Thread.ofPlatform().daemon().start(readers.getLast());
            }
            Random random = new Random(seed - 1);
            for (int n = 1; n <= 30_000; n++) {
                Bytes value = Bytes.wrap(ByteBuffer.allocate(Integer.BYTES).putInt(n).array());
                List<RawEntry> batch = new ArrayList<>();
                for (int key = 0; key < HOT_KEYS; key++) {
                    batch.add(new RawEntry(key(key), value));
                }
                batch.add(new RawEntry(key(HOT_KEYS + random.nextInt(COLD_KEYS)), value));
                try (StorageBatch written = store.replicas().newBatch(REGION)) {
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

    private static long readUntil(AtomicBoolean done, StorageEngine store, Random random) {
        int last = 0;
        long reads = 0;
        for (; !done.get(); reads++) {
            Bytes seen = store.get(key(random.nextInt(HOT_KEYS)));
            int number = seen == null ? 0 : ByteBuffer.wrap(seen.unsafeArray()).getInt();
            assertThat(number).isGreaterThanOrEqualTo(last);
            last = number;
            store.get(key(HOT_KEYS + random.nextInt(COLD_KEYS)));
        }
        return reads;
    }

    private static Bytes key(int number) {
        return Bytes.utf8("key-" + number);
    }

    private void readAll() {
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("old"));
        assertThat(engine.get(Bytes.utf8("gone"))).isEqualTo(Bytes.utf8("old"));
        assertThat(engine.getVersioned(KEY)).isEqualTo(new CasValue(1, Bytes.utf8("old"), null));
    }

    @Test
    void rejectsCachedReadAfterClose() {
        put("k", "v");
        assertThat(engine.get(KEY)).isNotNull();
        engine.close();
        assertThatThrownBy(() -> engine.get(KEY))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageEndingWith("is closed");
        assertThat(engine.getFromMemory(KEY)).isNull();
    }
}
