package io.flaredb.storage.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.WriterProcess;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.engine.StoreFormat;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.rocks.RocksDirectory;
import io.flaredb.storage.rocks.RocksStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;

/** Tests which directories a store accepts, and that it does not modify the ones it rejects. */
final class DataDirectoryTest {
    private static final StorageOptions OPTIONS = EngineFixture.SMALL;

    @TempDir Path dir;

    @Test
    void createsMissingDirectory() {
        Path absent = dir.resolve("a/b");
        try (StorageEngine engine = StorageEngine.open(absent, OPTIONS)) {
            engine.put(Bytes.utf8("k"), Bytes.utf8("v"));
        }

        assertThat(DataDirectory.isDataDirectory(absent)).isTrue();
        try (StorageEngine reopened = StorageEngine.open(absent, OPTIONS)) {
            assertThat(reopened.get(Bytes.utf8("k"))).isEqualTo(Bytes.utf8("v"));
        }
    }

    @Test
    void createsDirectoriesForTheirOwnerOnly() throws IOException {
        StorageEngine.open(dir.resolve("a/b"), OPTIONS).close();

        assertThat(modeOf(dir.resolve("a"))).isEqualTo("700");
        assertThat(modeOf(dir.resolve("a/b"))).isEqualTo("700");
    }

    @ParameterizedTest
    @CsvSource({
        "false, 755, 700",
        "false, 750, 700",
        "false, 2775, 2770",
        "true, 755, 700",
        "true, 750, 750",
        "true, 2775, 2770"
    })
    void closesAnExistingDirectoryToOtherAccountsButNotToAChosenGroup(
            boolean hasData, String before, String after) throws IOException {
        if (hasData) {
            StorageEngine.open(dir, OPTIONS).close();
        }
        Files.setAttribute(dir, "unix:mode", Integer.parseInt(before, 8));

        StorageEngine.open(dir, OPTIONS).close();

        assertThat(modeOf(dir)).isEqualTo(after);
    }

    @Test
    void keepsThePermissionsOfADirectoryWithForeignFiles() throws IOException {
        Files.createFile(dir.resolve("notes.txt"));
        Files.setAttribute(dir, "unix:mode", 0755);

        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class);

        assertThat(modeOf(dir)).isEqualTo("755");
    }

    private static String modeOf(Path directory) throws IOException {
        return Integer.toOctalString((int) Files.getAttribute(directory, "unix:mode") & 07777);
    }

    @Test
    void deletesStagingFilesOnOpen() throws Exception {
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            Files.writeString(engine.staging("in-1").resolve("cas-0.table"), "half");
        }
        StorageEngine.open(dir, OPTIONS).close();
        assertThat(dir.resolve("staging")).doesNotExist();
    }

    @Test
    void doesNotModifyDirectoryThatReplacedItsOwn() throws Exception {
        Path here = dir.resolve("here");
        Path other = dir.resolve("other");
        try (StorageEngine used = StorageEngine.open(other, OPTIONS)) {
            used.putRegion(EngineFixture.REGION, new byte[1]);
            used.replicas().flush();
        }
        String[] before = other.toFile().list();
        assertThat(before).anyMatch(name -> name.endsWith(".sst"));
        String[] logBefore = other.resolve("raft").toFile().list();
        StorageEngine engine = StorageEngine.open(here, OPTIONS);
        engine.checkDirectoryNotReplaced();

        Files.move(here, dir.resolve("away"));
        Files.move(other, here);

        assertThatThrownBy(engine::checkDirectoryNotReplaced)
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining("was replaced while it was open");
        engine.close();
        assertThat(here.toFile().list()).containsExactlyInAnyOrder(before);
        assertThat(here.resolve("raft").toFile().list()).containsExactlyInAnyOrder(logBefore);
    }

    @Test
    void rejectsDirectoryWithForeignFiles() throws Exception {
        Files.writeString(dir.resolve("holiday.jpg"), "x");
        assertUnusable("is not empty and does not belong to FlareDB: it contains holiday.jpg");
        assertThat(dir.toFile().list()).containsExactly("holiday.jpg");
    }

    @Test
    void rejectsForeignRocksDb() throws Exception {
        try (Options options = new Options().setCreateIfMissing(true);
                RocksDB other = RocksDB.open(options, dir.toString())) {
            other.put(new byte[] {1}, new byte[] {2});
        }
        assertUnusable("is not empty and does not belong to FlareDB");
        assertThat(dir.resolve(DataDirectory.MARKER)).doesNotExist();
    }

    @Test
    void reportsUnknownColumnFamily() {
        StorageEngine.open(dir, OPTIONS).close();
        RawStore.addFamily(dir, "surprise");
        assertUnusable("has the unknown column family surprise");
    }

    @Test
    void reportsUnknownColumnFamilyOfForeignRocksDb() throws Exception {
        try (Options options = new Options().setCreateIfMissing(true)) {
            RocksDB.open(options, dir.toString()).close();
        }
        RawStore.addFamily(dir, "surprise");
        assertUnusable("has the unknown column family surprise");
    }

    @Test
    void rejectsRegularFile() throws Exception {
        Path file = Files.writeString(dir.resolve("file"), "x");
        assertThatThrownBy(() -> StorageEngine.open(file, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessage("data directory %s is not a directory".formatted(file));
        assertThatThrownBy(() -> StorageEngine.open(file.resolve("below"), OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining(file.toString());
    }

    @ParameterizedTest
    @ValueSource(ints = {StoreFormat.VERSION + 1, -1})
    void rejectsDirectoryOfANewerReleaseUnchanged(int version) throws IOException {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(version);
        RawStore.addFamily(dir, "later");
        Files.writeString(Files.createDirectories(dir.resolve("staging")).resolve("1.sst"), "x");
        var before = contents();

        assertUnusable(
                "has format %s, which a newer release of FlareDB wrote"
                        .formatted(Integer.toUnsignedString(version)));
        assertThat(contents()).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(ints = {7, 10, 13, StoreFormat.FIRST_RELEASED - 1})
    void rejectsUnreleasedFormatUnchangedAndNamesAWayToCarryItsKeysOver(int version)
            throws IOException {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(version);
        RawStore.dropFamily(dir, ColumnFamily.LARGE_CAS);
        var before = contents();

        assertUnusable("has format " + version);
        assertUnusable("docs/how-to/migrate-early-formats.md");
        assertThat(contents()).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(ints = {StoreFormat.VERSION + 1, StoreFormat.FIRST_RELEASED - 1})
    @Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void rejectsAnotherFormatWithoutCuttingOffTornWrites(int version) throws IOException {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(version);

        for (String glob : List.of("*.log", "MANIFEST-*")) {
            Path file = newest(glob);
            byte[] intact = Files.readAllBytes(file);
            // Includes the record types of a recycled WAL, on which RocksDB can loop forever.
            for (int type : new int[] {0, 1, 5, 6, 7, 8, 9, 10, 11, 130, 131}) {
                byte[] torn = Arrays.copyOf(intact, intact.length + 600);
                torn[intact.length + 4] = 20; // the length
                torn[intact.length + 6] = (byte) type;
                Files.write(file, torn);

                assertRejectedUnchanged(version);
            }
        }
    }

    @Test
    void namesNewerFormatWhoseSyncMarkHasAnotherLayout() throws IOException {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(StoreFormat.VERSION + 1);
        Files.writeString(dir.resolve("SYNCED"), "another layout".repeat(4));
        Files.writeString(newest("*.log"), "a torn write".repeat(50), StandardOpenOption.APPEND);

        assertRejectedUnchanged(StoreFormat.VERSION + 1);
    }

    @Test
    void namesNewerFormatWhoseSyncMarkHasAnotherMeaning() throws IOException {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(StoreFormat.VERSION + 1);

        for (int field : new int[] {8, 24}) { // the position, and the size of the MANIFEST
            ByteBuffer mark = ByteBuffer.wrap(Files.readAllBytes(dir.resolve("SYNCED")));
            CRC32C crc = new CRC32C();
            crc.update(mark.putLong(field, 1L << 40).array(), 0, 32);
            Files.write(dir.resolve("SYNCED"), mark.putInt(32, (int) crc.getValue()).array());

            assertRejectedUnchanged(StoreFormat.VERSION + 1);
        }
    }

    @Test
    void keepsAnEarlierFormatUntilItsOwnerRaisesIt() {
        StorageEngine.open(dir, OPTIONS).close();
        setFormat(StoreFormat.FIRST_RELEASED);
        StorageEngine.open(dir, OPTIONS).close();

        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            assertThat(engine.format()).isEqualTo(StoreFormat.FIRST_RELEASED);
            engine.raiseFormat(StoreFormat.BASELINE);
        }

        assertThat(RawStore.get(dir, ColumnFamily.RAFT_STATE, Bytes.wrap(StateKey.FORMAT.encode())))
                .isEqualTo(StateValue.ofU32(StoreFormat.BASELINE));
    }

    private void assertRejectedUnchanged(int version) throws IOException {
        var before = contents();
        assertUnusable("has format " + version);
        assertThat(contents()).isEqualTo(before);
    }

    private Path newest(String glob) {
        return Collections.max(DataDirectory.list(dir, glob));
    }

    private Map<Path, Bytes> contents() throws IOException {
        Map<Path, Bytes> contents = new HashMap<>();
        try (Stream<Path> tree = Files.walk(dir)) {
            for (Path file : tree.filter(Files::isRegularFile).toList()) {
                contents.put(file, Bytes.wrap(Files.readAllBytes(file)));
            }
        }
        return contents;
    }

    @Test
    void completesCreationInterruptedAfterMarkerFile() {
        try (DataDirectory directory = DataDirectory.lock(dir)) {
            assertThat(RocksDirectory.hasDatabase(directory.path()))
                    .isFalse(); // only the marker file exists
        }
        StorageEngine.open(dir, OPTIONS).close();
    }

    @Test
    void completesCreationInterruptedBetweenColumnFamilies() throws Exception {
        try (DataDirectory directory = DataDirectory.lock(dir);
                RocksStore database = RocksStore.open(directory, OPTIONS, new RowCache(0))) {
            database.createFamilies(List.of(ColumnFamily.CAS));
        }
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            EngineFixture.write(
                    engine, batch -> batch.compareAndSwap(Bytes.utf8("k"), 0, Bytes.EMPTY));
        }

        assertThat(RocksStore.storedFamilies(dir)).containsExactlyInAnyOrder(ColumnFamily.values());
        try (StorageEngine reopened = StorageEngine.open(dir, OPTIONS)) {
            assertThat(reopened.getVersioned(Bytes.utf8("k"))).isNotNull();
        }
    }

    @Test
    void detectsMissingColumnFamily() {
        StorageEngine.open(dir, OPTIONS).close();
        RawStore.dropFamily(dir, ColumnFamily.CAS);
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class)
                .hasMessage("data directory %s has lost the column family cas".formatted(dir));
    }

    @Test
    void rejectsDataWithoutFormatVersion() {
        RawStore.put(dir, ColumnFamily.RAW, Bytes.utf8("k"), new byte[] {1});
        assertUnusable("contains data that FlareDB did not write");
    }

    @Test
    void rejectsPathWithSupplementaryCharacter() {
        Path directory = dir.resolve("\uD83D\uDE80");
        assertThatThrownBy(() -> StorageEngine.open(directory, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining(directory.toString())
                .hasMessageContaining("beyond U+FFFF");
        assertThat(directory).doesNotExist();
    }

    @Test
    void detectsMissingCurrentFile() throws Exception {
        StorageEngine.open(dir, OPTIONS).close();
        StorageEngine.open(dir, OPTIONS).close(); // recovery flushes the WAL to SST files
        Files.delete(dir.resolve("CURRENT"));
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining(dir.toString())
                .hasMessageContaining("no CURRENT");
    }

    @Test
    void rejectsDirectoryLockedByThisProcess() throws Exception {
        Path link = Files.createSymbolicLink(dir.resolveSibling(dir.getFileName() + "-link"), dir);
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            for (Path path : List.of(dir, link)) {
                assertThatThrownBy(() -> StorageEngine.open(path, OPTIONS))
                        .isInstanceOf(DataDirectoryInUseException.class)
                        .hasMessage("data directory %s is in use by this process".formatted(dir));
            }
            engine.putRegion(EngineFixture.REGION, new byte[0]);
        } finally {
            Files.delete(link);
        }
        StorageEngine.open(dir, OPTIONS).close();
    }

    /** Each class loader has its own set of locked directories. */
    @Test
    void rejectsDirectoryLockedByAnotherClassLoader() throws Exception {
        StorageEngine.open(dir, OPTIONS).close();
        try (FileChannel marker =
                FileChannel.open(dir.resolve(DataDirectory.MARKER), StandardOpenOption.WRITE)) {
            marker.lock();
            for (int attempt = 0; attempt < 2; attempt++) {
                assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                        .isInstanceOf(DataDirectoryInUseException.class)
                        .hasMessage("data directory %s is in use by this process".formatted(dir));
            }
        }
        StorageEngine.open(dir, OPTIONS).close();
    }

    @Test
    @Timeout(120)
    void rejectsDirectoryLockedByAnotherProcess(@TempDir Path temp) throws Exception {
        try (WriterProcess child = WriterProcess.writingTo(dir, temp)) {
            assertThat(child.acknowledged()).isEqualTo(1);
            for (int attempt = 0; attempt < 2; attempt++) {
                assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                        .isInstanceOf(DataDirectoryInUseException.class)
                        .hasMessage(
                                "data directory %s is in use by another process".formatted(dir));
            }
            assertThat(child.acknowledged()).isEqualTo(2);
        }
        StorageEngine.open(dir, OPTIONS).close();
    }

    private void setFormat(int version) {
        RawStore.put(
                dir,
                ColumnFamily.RAFT_STATE,
                Bytes.wrap(StateKey.FORMAT.encode()),
                StateValue.ofU32(version));
    }

    private void assertUnusable(String message) {
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageStartingWith("data directory " + dir)
                .hasMessageContaining(message);
        // the failed attempt released the lock
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class);
    }
}
