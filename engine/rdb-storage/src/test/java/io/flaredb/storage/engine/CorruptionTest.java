package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawStore;
import io.flaredb.testfaults.DirectoryCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Flips bytes in the files of a stopped store. Corrupt data must never be served or silently
 * dropped.
 */
final class CorruptionTest {
    private static final int RECORDS = 12;
    private static final int WAL_BLOCK_BYTES = 32 * 1024;

    @TempDir Path dir;
    private Path store;
    private Path corrupted;

    @BeforeEach
    void initPaths() {
        store = dir.resolve("store");
        corrupted = dir.resolve("damaged");
    }

    @Test
    void detectsFlippedByteInAnyWalField() throws Exception {
        writeRecords(store, 100);
        Path wal = onlyFile(store, "*.log");
        int size = (int) Files.size(wal);
        // A prime step hits every record field, including the lengths (see the next test).
        for (int at = 0; at < size; at += 29) {
            assertOpenFailsAfterFlip(wal, at);
        }
    }

    @Test
    void detectsCorruptLengthInLastWalBlock() throws Exception {
        writeRecords(store, 100);
        Path wal = onlyFile(store, "*.log");
        byte[] bytes = Files.readAllBytes(wal);
        int records = 0;
        for (int at = 0; at < bytes.length; at += 7 + length(bytes, at), records++) {
            assertOpenFailsAfterFlip(wal, at + 4);
            assertOpenFailsAfterFlip(wal, at + 5);
        }
        assertThat(records).isGreaterThanOrEqualTo(RECORDS);
    }

    /** RocksDB would treat such a record as a leftover of a recycled WAL, or would loop forever. */
    @Test
    void detectsInvalidRecordType() throws Exception {
        writeRecords(store, 10_000);
        for (Path file : List.of(onlyFile(store, "*.log"), onlyFile(store, "MANIFEST-*"))) {
            byte[] bytes = Files.readAllBytes(file);
            int at = 0;
            while (at < bytes.length) {
                copyStore();
                flip(corrupted.resolve(file.getFileName()), at + 6, 4);
                assertOpenFails(file, at + 6);
                if (at > 0 && bytes[at + 6] < 4) { // type 4 became 0, which RocksDB handles
                    flip(corrupted.resolve(file.getFileName()), at + 7);
                    assertOpenFails(file, at + 6);
                }
                at += 7 + length(bytes, at);
                if (WAL_BLOCK_BYTES - at % WAL_BLOCK_BYTES < 7) {
                    at = (at / WAL_BLOCK_BYTES + 1) * WAL_BLOCK_BYTES;
                }
            }
        }
    }

    @Test
    void detectsFlippedByteInMultiBlockWal() throws Exception {
        writeRecords(store, 10_000);
        Path wal = onlyFile(store, "*.log");
        assertThat(Files.size(wal)).isGreaterThan(3 * WAL_BLOCK_BYTES);
        for (int block = 0; block < 3; block++) {
            for (int at : new int[] {0, 4, 5, 6, 7, 9_999}) {
                assertOpenFailsAfterFlip(wal, block * WAL_BLOCK_BYTES + at);
            }
        }
        assertOpenFailsAfterFlip(wal, (int) Files.size(wal) - 1);
    }

    @Test
    void detectsZeroedSectorInWal() throws Exception {
        writeRecords(store, 100);
        Path wal = onlyFile(store, "*.log");
        for (int at = 0; at < Files.size(wal); at += 512) {
            copyStore();
            byte[] bytes = Files.readAllBytes(wal);
            Arrays.fill(bytes, at, Math.min(at + 512, bytes.length), (byte) 0);
            Files.write(corrupted.resolve(wal.getFileName()), bytes);
            assertOpenFails(wal, at);
        }
    }

    @Test
    void toleratesTornLastWalRecord() throws Exception {
        Path live = dir.resolve("live");
        try (StorageEngine engine = StorageEngine.open(live, EngineFixture.SMALL)) {
            engine.put(key(0), value(0, 100));
            DirectoryCopy.make(live, store);
            engine.put(key(1), value(1, 2_000));
        }
        Path wal = onlyFile(store, "*.log");
        byte[] bytes = Files.readAllBytes(live.resolve(wal.getFileName()));
        byte[] shortened = Arrays.copyOf(bytes, 1_024);
        for (byte[] torn : List.of(shortened, Arrays.copyOf(shortened, bytes.length))) {
            copyStore();
            Files.write(corrupted.resolve(wal.getFileName()), torn);
            try (StorageEngine engine = StorageEngine.open(corrupted, EngineFixture.SMALL)) {
                assertThat(engine.scan(KeyRange.ALL, 100, 100_000).entries()).hasSize(1);
            }
        }
    }

    @Test
    void detectsFlippedByteInManifest() throws Exception {
        writeRecords(store, 100);
        Path manifest = onlyFile(store, "MANIFEST-*");
        for (int at = 0; at < Files.size(manifest); at += 5) {
            assertOpenFailsAfterFlip(manifest, at);
        }
        assertOpenFailsAfterFlip(store.resolve("CURRENT"), 3);
    }

    @Test
    void failsReadsOfCorruptSstBlock() throws Exception {
        writeRecords(store, 5_000);
        StorageEngine.open(store, EngineFixture.SMALL).close(); // flushes the WAL to SST files
        Path sst = largestSstFile();
        copyStore();
        flip(corrupted.resolve(sst.getFileName()), 1_000); // a data block
        try (StorageEngine engine = StorageEngine.open(corrupted, EngineFixture.SMALL)) {
            assertCorrupt(() -> engine.get(key(0)));
            assertCorrupt(() -> engine.getAll(List.of(key(0)), 1_000_000));
            assertCorrupt(() -> engine.scan(KeyRange.ALL, 100, 1_000_000));
        }
    }

    @Test
    void neverReturnsWrongDataFromCorruptSstFile() throws Exception {
        writeRecords(store, 100);
        StorageEngine.open(store, EngineFixture.SMALL).close();
        Path sst = largestSstFile();
        int stopped = 0;
        for (int at = 0; at < Files.size(sst); at += 23) {
            copyStore();
            flip(corrupted.resolve(sst.getFileName()), at);
            try (StorageEngine engine = StorageEngine.open(corrupted, EngineFixture.SMALL)) {
                for (int i = 0; i < RECORDS; i++) {
                    assertThat(engine.get(key(i))).as("flip at %d", at).isEqualTo(value(i, 100));
                }
            } catch (DataCorruptionException e) {
                stopped++;
            }
        }
        assertThat(stopped).isPositive();
    }

    @Test
    void reportsMalformedEntryAsCorruption() {
        StorageEngine.open(store, EngineFixture.SMALL).close();
        Bytes key = Bytes.utf8("k");
        RawStore.put(store, ColumnFamily.CAS, key, new byte[7]);
        try (StorageEngine engine = StorageEngine.open(store, EngineFixture.SMALL)) {
            assertCorrupt(() -> engine.getVersioned(key));
            assertCorrupt(() -> engine.scanVersioned(new RangeScan(KeyRange.ALL, 1, 1)));
            assertCorrupt(
                    () -> EngineFixture.write(engine, batch -> batch.compareAndSwap(key, 0, key)));
        }
        RawStore.put(store, ColumnFamily.RAFT_STATE, key, new byte[] {1});
        assertCorrupt(() -> StorageEngine.open(store, EngineFixture.SMALL));
    }

    private void assertOpenFailsAfterFlip(Path file, int at) throws IOException {
        copyStore();
        flip(corrupted.resolve(file.getFileName()), at);
        assertOpenFails(file, at);
    }

    private void assertOpenFails(Path file, int at) {
        assertThatThrownBy(() -> StorageEngine.open(corrupted, EngineFixture.SMALL).close())
                .as("flip of byte %d of %s", at, file.getFileName())
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining(corrupted.toString());
    }

    private static void assertCorrupt(ThrowingCallable read) {
        assertThatThrownBy(read).isInstanceOf(DataCorruptionException.class);
    }

    /** Writes entries and leaves them in the WAL, as a killed process would. */
    private void writeRecords(Path directory, int valueBytes) throws IOException {
        Path live = dir.resolve("live");
        try (StorageEngine engine = StorageEngine.open(live, EngineFixture.SMALL)) {
            for (int i = 0; i < RECORDS; i++) {
                engine.put(key(i), value(i, valueBytes));
            }
            DirectoryCopy.make(live, directory);
        }
    }

    private static Bytes key(int i) {
        return Bytes.utf8("key" + i);
    }

    private static Bytes value(int i, int sizeBytes) {
        byte[] value = new byte[sizeBytes];
        new Random(i).nextBytes(value);
        return Bytes.wrap(value);
    }

    private static int length(byte[] wal, int at) {
        return Byte.toUnsignedInt(wal[at + 4]) | Byte.toUnsignedInt(wal[at + 5]) << 8;
    }

    private static void flip(Path file, int at) throws IOException {
        flip(file, at, 0xff);
    }

    private static void flip(Path file, int at, int bits) throws IOException {
        byte[] bytes = Files.readAllBytes(file);
        bytes[at] ^= (byte) bits;
        Files.write(file, bytes);
    }

    private Path largestSstFile() throws IOException {
        try (Stream<Path> files = Files.list(store)) {
            return files.filter(file -> file.toString().endsWith(".sst"))
                    .max(Comparator.comparingLong(file -> file.toFile().length()))
                    .orElseThrow();
        }
    }

    private static Path onlyFile(Path directory, String glob) throws IOException {
        try (var found = Files.newDirectoryStream(directory, glob)) {
            List<Path> files = new ArrayList<>();
            found.forEach(files::add);
            assertThat(files).hasSize(1);
            return files.get(0);
        }
    }

    private void copyStore() {
        DirectoryCopy.make(store, corrupted);
    }
}
