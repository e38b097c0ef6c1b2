package io.flaredb.storage.rocks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.EngineTest;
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
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteOptions;

class RocksOptionsFactoryTest {
    /** More than RocksDB by itself slows writes down at, fewer than it stops them at. */
    private static final int TABLES = 30;

    /** Far more than RocksDB has room for at once while it slows writes down. */
    private static final byte[] VALUE = new byte[256 << 10];

    private static final int DELETED = 20_000;

    @TempDir Path dir;

    @Test
    void neverSlowsDownAWriteThatCannotWait() throws Exception {
        try (Tuned tuned = new Tuned(EngineTest.SMALL);
                WriteOptions notWaiting = new WriteOptions().setNoSlowdown(true);
                FlushOptions flushing = new FlushOptions()) {
            RocksDB rocks = tuned.rocks;
            ColumnFamilyHandle raw = tuned.raw;
            // As if compacting did not keep up.
            rocks.setOptions(
                    raw,
                    MutableColumnFamilyOptions.builder()
                            .setLevel0FileNumCompactionTrigger(1_000)
                            .build());
            for (int i = 0; i < TABLES; i++) {
                rocks.put(raw, notWaiting, new byte[] {(byte) i}, VALUE);
                rocks.flush(flushing, raw);
            }
            assertThat(rocks.getProperty(raw, "rocksdb.num-files-at-level0"))
                    .isEqualTo(Integer.toString(TABLES));
            assertThat(rocks.getLongProperty("rocksdb.actual-delayed-write-rate")).isZero();
        }
    }

    /** Else each scan would pass them, on a store at rest for ever. */
    @Test
    void getsRidOfDeletedRecordsSoon() throws Exception {
        try (Tuned tuned = new Tuned(StorageOptions.defaults());
                FlushOptions flushing = new FlushOptions()) {
            RocksDB rocks = tuned.rocks;
            ColumnFamilyHandle raw = tuned.raw;
            for (int i = 0; i < DELETED; i++) {
                rocks.put(raw, key(i), new byte[1]);
            }
            rocks.flush(flushing, raw);
            for (int i = 0; i < DELETED; i++) {
                rocks.delete(raw, key(i));
            }
            rocks.flush(flushing, raw);

            await("the marks to be gone too")
                    .atMost(Duration.ofSeconds(60))
                    .until(() -> rocks.getLongProperty(raw, "rocksdb.live-sst-files-size") == 0);
        }
    }

    /** RocksDB as a store has it, with one column family. */
    private final class Tuned implements AutoCloseable {
        final RocksOptionsFactory tuning;
        final RocksDB rocks;
        final ColumnFamilyHandle raw;

        Tuned(StorageOptions options) throws RocksDBException {
            tuning = new RocksOptionsFactory(options);
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            rocks =
                    RocksDB.open(
                            tuning.database(),
                            dir.toString(),
                            List.of(
                                    new ColumnFamilyDescriptor(
                                            ColumnFamily.RAW.nameBytes(), tuning.family())),
                            handles);
            raw = handles.getFirst();
        }

        @Override
        public void close() {
            raw.close();
            rocks.close();
            tuning.close();
        }
    }

    private static byte[] key(int number) {
        return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
    }

    @Test
    void rocksDbKnowsTheOptionsThatHaveNoSetter() throws Exception {
        StorageEngine.open(dir, EngineTest.SMALL).close();
        assertThat(Files.readString(dir.resolve("LOG"))) // of an unknown one it says nothing
                .contains("track_and_verify_wals_in_manifest: 1")
                .contains("memtable_insert_with_hint_prefix_extractor: rocksdb.CappedPrefix")
                .contains("memtable_op_scan_flush_trigger: 20000");
    }
}
