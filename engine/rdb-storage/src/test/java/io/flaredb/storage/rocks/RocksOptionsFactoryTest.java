package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.FlushOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.TableProperties;
import org.rocksdb.WriteOptions;

class RocksOptionsFactoryTest {
    /** Between RocksDB's default level 0 thresholds for slowing down and for stopping writes. */
    private static final int LEVEL_0_FILES = 30;

    /** Far larger than a write that RocksDB admits without delay during a slowdown. */
    private static final byte[] VALUE = new byte[256 << 10];

    private static final int DELETED = 20_000;

    @TempDir Path dir;

    @Test
    void disablesWriteSlowdowns() throws Exception {
        try (TestDatabase db = new TestDatabase(EngineFixture.SMALL);
                WriteOptions noSlowdown = new WriteOptions().setNoSlowdown(true);
                FlushOptions flushOptions = new FlushOptions()) {
            RocksDB rocks = db.rocks;
            ColumnFamilyHandle raw = db.raw;
            // Simulate a compaction backlog.
            rocks.setOptions(
                    raw,
                    MutableColumnFamilyOptions.builder()
                            .setLevel0FileNumCompactionTrigger(1_000)
                            .build());
            for (int i = 0; i < LEVEL_0_FILES; i++) {
                rocks.put(raw, noSlowdown, new byte[] {(byte) i}, VALUE);
                rocks.flush(flushOptions, raw);
            }
            assertThat(rocks.getProperty(raw, "rocksdb.num-files-at-level0"))
                    .isEqualTo(Integer.toString(LEVEL_0_FILES));
            assertThat(rocks.getLongProperty("rocksdb.actual-delayed-write-rate")).isZero();
        }
    }

    /** Otherwise every scan of an idle store would have to skip the tombstones indefinitely. */
    @Test
    void compactsTombstonesPromptly() throws Exception {
        try (TestDatabase db = new TestDatabase(StorageOptions.defaults());
                FlushOptions flushOptions = new FlushOptions()) {
            RocksDB rocks = db.rocks;
            ColumnFamilyHandle raw = db.raw;
            for (int i = 0; i < DELETED; i++) {
                rocks.put(raw, key(i), new byte[1]);
            }
            rocks.flush(flushOptions, raw);
            for (int i = 0; i < DELETED; i++) {
                rocks.delete(raw, key(i));
            }
            rocks.flush(flushOptions, raw);

            await("compaction of the tombstones")
                    .atMost(Duration.ofSeconds(60))
                    .until(() -> rocks.getLongProperty(raw, "rocksdb.live-sst-files-size") == 0);
        }
    }

    @Test
    void lookupDoesNotReadAnIndexThatExceedsTheCache() throws Exception {
        try (TestDatabase db = new TestDatabase(new StorageOptions(1 << 20, 1 << 20, 32 << 20))) {
            for (int i = 0; i < 3_000; i++) {
                db.rocks.put(
                        db.raw, ByteBuffer.allocate(4_096).putInt(4_092, i).array(), new byte[1]);
            }
            for (int i = 0; i < 2; i++) { // the first compaction only moves the file
                db.rocks.put(db.raw, key(1), new byte[1]);
                db.rocks.compactRange(db.raw);
            }
            db.rocks.setPerfLevel(PerfLevel.ENABLE_COUNT);
            db.rocks.getPerfContext().reset();

            assertThat(db.rocks.get(db.raw, key(1))).hasSize(1);

            assertThat(db.rocks.getPerfContext().getBlockReadByte()).isLessThan(1 << 20);
        }
    }

    @Test
    void indexOfCompressibleKeysIsBoundedByTheFileSizeAndIsNotPinned() throws Exception {
        try (TestDatabase db = new TestDatabase(new StorageOptions(1 << 20, 1 << 20, 32 << 20))) {
            db.rocks.setOptions(
                    db.raw,
                    MutableColumnFamilyOptions.builder().setTargetFileSizeBase(2 << 20).build());
            for (int pass = 0; pass < 2; pass++) {
                for (int i = 0; i < 1_000; i++) {
                    db.rocks.put(
                            db.raw,
                            ByteBuffer.allocate(16_384).putInt(16_380, i).array(),
                            new byte[1]);
                }
                try (FlushOptions flush = new FlushOptions()) {
                    db.rocks.flush(flush, db.raw);
                }
                assertThat(db.rocks.getLongProperty(db.raw, "rocksdb.block-cache-pinned-usage"))
                        .isLessThan(64 << 10);
                db.rocks.compactRange(db.raw);
            }

            assertThat(db.rocks.getPropertiesOfAllTables(db.raw).values())
                    .extracting(TableProperties::getIndexSize)
                    .allMatch(bytes -> bytes < 4 << 20);
            assertThat(db.rocks.getLongProperty(db.raw, "rocksdb.block-cache-pinned-usage"))
                    .isLessThan(64 << 10);
        }
    }

    /** A RocksDB instance with a store's options and one column family. */
    private final class TestDatabase implements AutoCloseable {
        final RocksOptionsFactory factory;
        final RocksDB rocks;
        final ColumnFamilyHandle raw;

        TestDatabase(StorageOptions options) throws RocksDBException {
            factory = new RocksOptionsFactory(options, 1L << 40);
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            rocks =
                    RocksDB.open(
                            factory.database(),
                            dir.toString(),
                            List.of(
                                    new ColumnFamilyDescriptor(
                                            ColumnFamily.RAW.nameBytes(), factory.family())),
                            handles);
            raw = handles.getFirst();
        }

        @Override
        public void close() {
            raw.close();
            rocks.close();
            factory.close();
        }
    }

    private static byte[] key(int number) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
    }

    @Test
    void appliesOptionsThatHaveNoSetter() throws Exception {
        StorageEngine.open(dir, EngineFixture.SMALL).close();
        assertThat(Files.readString(dir.resolve("LOG"))) // RocksDB silently ignores unknown options
                .contains("track_and_verify_wals_in_manifest: 1")
                .contains("memtable_insert_with_hint_prefix_extractor: rocksdb.CappedPrefix")
                .contains("memtable_op_scan_flush_trigger: 20000");
    }
}
