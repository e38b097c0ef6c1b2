package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.SmallDisk;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.storage.rocks.WriteStallRetry;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.RocksDBException;

@Timeout(180)
final class DiskFullTest {
    private static final StorageOptions OPTIONS = EngineFixture.SMALL;
    private static final RegionId REGION = EngineFixture.REGION;

    @TempDir Path dir;
    private SmallDisk disk;
    private Path dataDir;

    private final Random random = new Random(42);
    private int written; // keys 0 to written - 1 are acknowledged

    @BeforeEach
    void mountDisk() throws Exception {
        // Reopening compacts up to 12 MiB of data, while the Raft log also needs space to open.
        disk = SmallDisk.mount(dir.resolve("disk"), 40);
        dataDir = disk.path().resolve("data");
    }

    @AfterEach
    void unmountDisk() throws Exception {
        if (disk != null) { // null if the test was skipped
            disk.close();
        }
    }

    /** Small values fill the disk through the WAL, and large values mostly through SST files. */
    @ParameterizedTest
    @ValueSource(ints = {100, 20_000})
    void suspendsWritesAndResumesThemWithoutARestart(int valueBytes) throws Exception {
        StorageEngine engine = StorageEngine.open(dataDir, OPTIONS);
        try {
            for (int round = 0; round < 3; round++) {
                disk.fillUpTo(3 << 20);
                assertThat(writeUntilFailure(engine, valueBytes))
                        .isInstanceOf(WriteFailedException.class)
                        .hasMessage(
                                "writing to data directory %s failed: disk full"
                                        .formatted(dataDir));
                await().atMost(Duration.ofSeconds(60))
                        .untilAsserted(() -> {
                            disk.fillUpTo(0); // also fills the space that RocksDB has freed since
                            assertSuspended(engine);
                        });
                assertAcknowledgedWritesPresent(engine);

                disk.freeSpace();
                await().atMost(Duration.ofSeconds(60)).until(() -> write(engine, 10) == null);
                await().atMost(Duration.ofSeconds(60))
                        .until(() -> engine.spaceGuard().notWritableReason() == null);
                assertAcknowledgedWritesPresent(engine);
            }
            long applied = engine.appliedIndex(REGION);
            engine.close();
            try (StorageEngine reopened = StorageEngine.open(dataDir, OPTIONS)) {
                assertAcknowledgedWritesPresent(reopened);
                assertThat(reopened.appliedIndex(REGION)).isEqualTo(applied);
            }
        } finally {
            engine.close();
        }
    }

    @Test
    void opensWithATornWriteByReleasingTheReserve() throws Exception {
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS, ProcessRole.STORE)) {
            assertThat(write(engine, 100)).isNull();
        }
        Path wal = Collections.max(DataDirectory.list(dataDir, "*.log"));
        Files.write(wal, new byte[600], StandardOpenOption.APPEND);
        disk.fillUpTo(0);

        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            assertAcknowledgedWritesPresent(engine);
        }
    }

    @Test
    void missingSpaceIncludesWhatTheNextStartReserves() throws Exception {
        long neededBytes = 1 << 20;
        long freeBytes = 2 << 20;
        long missingBytes;
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            disk.fillUpTo(freeBytes);
            await().until(engine.diskSpace()::isLow);
            missingBytes = engine.diskSpace().missingBytesFor(neededBytes);
        }
        disk.freeSpace();
        disk.fillUpTo(freeBytes + missingBytes + (1 << 19)); // opening writes a few files

        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS, ProcessRole.STORE)) {
            assertThat(engine.diskSpace().missingBytesFor(neededBytes)).isZero();
        }
    }

    @Test
    void rejectsExportWhenSpaceIsLow() throws Exception {
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            for (int i = 0; i < 100; i++) {
                assertThat(write(engine, 20_000)).isNull();
            }
            disk.fillUpTo(1 << 20);
            await().atMost(Duration.ofSeconds(60))
                    .until(() -> engine.spaceGuard().notWritableReason() != null);
            Path out = engine.staging("out");
            assertThatThrownBy(
                            () -> engine.exporter().export(REGION, KeyRange.ALL, out, () -> false))
                    .isInstanceOf(NotWritableException.class)
                    .hasMessageContaining("disk full");
            assertAcknowledgedWritesPresent(engine);
        }
    }

    @Test
    void servesReadsWhenTheDatabaseCannotBeReopened() throws Exception {
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            assertThat(write(engine, 100)).isNull();
        }
        try (DataDirectory locked = DataDirectory.lock(dataDir);
                RocksHandle rocks = RocksHandle.open(locked, OPTIONS)) {
            disk.fillUpTo(0);
            assertThatThrownBy(rocks::reopen).isInstanceOf(StorageException.class);
            KvReader reader = new KvReader(rocks);
            assertThat(reader.get(key(0))).isNotNull();
            RangeScan all = new RangeScan(KeyRange.ALL, 10, 10_000);
            ScanPage<RawEntry> page =
                    reader.atSnapshot(snapshot ->
                            KvReader.scan(snapshot, ColumnFamily.RAW, all, KvReader::rawEntry));
            assertThat(page.entries()).hasSize(1);
            disk.freeSpace();
            rocks.reopen();
            assertThat(reader.get(key(0))).isNotNull();
        }
    }

    @Test
    void keepsAcknowledgedLogEntriesWhenDiskFills() throws Exception {
        List<RaftLog.Entry> entry = List.of(new RaftLog.Entry(randomBytes(20_000), false));
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            RaftLog log = engine.raftLogs().log(REGION);
            disk.fillUpTo(5 << 20);
            assertThat(appendUntilFailure(log, entry))
                    .isInstanceOf(WriteFailedException.class)
                    .hasMessageEndingWith("disk full");
            written = (int) log.lastIndex();
            assertThat(written).isGreaterThan(100);
            disk.freeSpace();
            assertThatThrownBy(() -> log.append(log.lastIndex() + 1, entry))
                    .isInstanceOf(NotWritableException.class);
            assertThat(log.read(written)).isEqualTo(entry.getFirst().bytes());
        }
        try (StorageEngine engine = StorageEngine.open(dataDir, OPTIONS)) {
            RaftLog log = engine.raftLogs().log(REGION);
            assertThat(log.lastIndex()).isEqualTo(written);
            log.append(written + 1, entry);
            for (int index = 1; index <= written + 1; index++) {
                assertThat(log.read(index)).isEqualTo(entry.getFirst().bytes());
            }
        }
    }

    private static Throwable appendUntilFailure(RaftLog log, List<RaftLog.Entry> entries) {
        while (true) {
            Throwable failure = catchThrowable(() -> log.append(log.lastIndex() + 1, entries));
            if (failure != null) {
                return failure;
            }
        }
    }

    /** {@link WriteStallRetry} uses this counter to distinguish a full disk from a slow one. */
    @Test
    void countsFailedFlushAsBackgroundError() throws Exception {
        WriteSet writes = put(key(0), randomBytes(4 << 20)); // more than a flush frees
        try (DataDirectory locked = DataDirectory.lock(dataDir);
                RocksHandle rocks = RocksHandle.open(locked, OPTIONS)) {
            rocks.use(database -> {
                assertThat(database.property(WriteStallRetry.BACKGROUND_ERRORS)).isZero();
                assertThatCode(() -> database.writeWithoutWal(writes)).doesNotThrowAnyException();
                assertThatCode(() -> disk.fillUpTo(0)).doesNotThrowAnyException();
                assertThatThrownBy(database::flush).isInstanceOf(RocksDBException.class);
                assertThat(database.property(WriteStallRetry.BACKGROUND_ERRORS)).isPositive();
                return true;
            });
            disk.freeSpace();
        }
    }

    /** RocksDB rejects flushes until its next disk check, a few seconds later. */
    @Test
    void flushesAfterSpaceIsFreed() throws Exception {
        Bytes key = key(0);
        byte[] large = randomBytes(4 << 20); // more than a flush frees
        try (DataDirectory locked = DataDirectory.lock(dataDir);
                RocksHandle rocks = RocksHandle.open(locked, OPTIONS)) {
            RocksStore database = rocks.use(open -> open);
            database.writeWithoutWal(put(key, large));
            database.release(database.snapshot()); // drains the write buffer into the memtable
            disk.fillUpTo(0);
            assertThatThrownBy(database::flush).hasMessageContaining("No space left");
            disk.freeSpace();

            database.flush();

            assertThat(database.getFlushed(ColumnFamily.RAW, key.unsafeArray())).isEqualTo(large);
        }
    }

    /**
     * A snapshot read drains the write buffer. A drain that fails on a full disk must be retryable.
     */
    @Test
    void retriesFailedDrainAfterSpaceIsFreed() throws Exception {
        Bytes buffered = key(1);
        byte[] small = randomBytes(10);
        try (DataDirectory locked = DataDirectory.lock(dataDir);
                RocksHandle rocks = RocksHandle.open(locked, OPTIONS)) {
            RocksStore database = rocks.use(open -> open);
            database.writeWithoutWal(put(key(0), randomBytes(4 << 20)));
            database.release(database.snapshot()); // drains the write buffer into the memtable
            disk.fillUpTo(0);
            assertThatThrownBy(database::flush).hasMessageContaining("No space left");
            database.writeWithoutWal(put(buffered, small));
            assertThatThrownBy(database::snapshot).hasMessageContaining("disk full");
            disk.freeSpace();

            database.writeWithoutWal(put(key(2), small));
            database.flush();

            assertThat(database.getFlushed(ColumnFamily.RAW, buffered.unsafeArray()))
                    .isEqualTo(small);
        }
    }

    private static WriteSet put(Bytes key, byte[] value) {
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(ColumnFamily.RAW, key, value));
        return writes;
    }

    @Test
    void failsToCreateStoreOnFullDisk() throws Exception {
        disk.fillUpTo(0);
        assertThatThrownBy(() -> StorageEngine.open(dataDir, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining(dataDir.toString());
        disk.freeSpace();
        StorageEngine.open(dataDir, OPTIONS).close();
    }

    private void assertSuspended(StorageEngine engine) {
        String message = "data directory %s is not writable: disk full".formatted(dataDir);
        assertThat(write(engine, 10))
                .isInstanceOf(NotWritableException.class)
                .hasMessageStartingWith(message)
                .hasMessageMatching(".* [(]\\d+ KiB free, \\d+ KiB required[)]");
        assertThatThrownBy(() -> engine.newBatch(REGION))
                .isInstanceOf(NotWritableException.class)
                .hasMessageStartingWith(message);
        assertThatThrownBy(() -> engine.putRegion(REGION, new byte[0]))
                .isInstanceOf(NotWritableException.class);
        assertThat(engine.spaceGuard().notWritableReason()).isEqualTo("disk full");
    }

    private Throwable writeUntilFailure(StorageEngine engine, int valueBytes) {
        while (true) {
            Throwable failure = write(engine, valueBytes);
            if (failure != null) {
                return failure;
            }
        }
    }

    private @Nullable Throwable write(StorageEngine engine, int valueBytes) {
        Bytes key = key(written);
        Bytes value = Bytes.wrap(randomBytes(valueBytes));
        Throwable failure =
                catchThrowable(() -> EngineFixture.write(engine, batch -> batch.put(key, value)));
        if (failure == null) {
            written++;
        }
        return failure;
    }

    /** Returns incompressible bytes. */
    private byte[] randomBytes(int count) {
        byte[] bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    private void assertAcknowledgedWritesPresent(StorageEngine engine) {
        for (int i = 0; i < written; i++) {
            assertThat(engine.get(key(i))).as("key %d of %d", i, written).isNotNull();
        }
    }

    private static Bytes key(int i) {
        return Bytes.utf8("key" + i);
    }
}
