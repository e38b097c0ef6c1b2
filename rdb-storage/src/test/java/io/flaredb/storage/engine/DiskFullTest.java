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
import io.flaredb.storage.EngineTest;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RaftLogEngine;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.SmallDisk;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.storage.rocks.WriteStallRetry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.rocksdb.RocksDBException;

@Timeout(180)
final class DiskFullTest {
    private static final StorageOptions OPTIONS = EngineTest.SMALL;
    private static final RegionId REGION = EngineTest.REGION;

    @TempDir Path dir;
    private SmallDisk disk;
    private Path folder;

    private final Random random = new Random(42);
    private int written; // keys 0 to written - 1 are acknowledged

    @BeforeEach
    void mountDisk() throws Exception {
        disk = SmallDisk.mount(dir.resolve("disk"), 24);
        folder = disk.path().resolve("data");
    }

    @AfterEach
    void unmountDisk() throws Exception {
        if (disk != null) { // else the test was skipped
            disk.close();
        }
    }

    /** Small values fill the disk through the log, large ones mostly through flushed tables. */
    @ParameterizedTest
    @ValueSource(ints = {100, 20_000})
    void suspendsWritesAndResumesThemWithoutARestart(int valueBytes) throws Exception {
        StorageEngine engine = StorageEngine.open(folder, OPTIONS);
        try {
            for (int round = 0; round < 3; round++) {
                disk.fillUpTo(3 << 20);
                assertThat(writeUntilRefused(engine, valueBytes))
                        .isInstanceOf(WriteFailedException.class)
                        .hasMessage(
                                "writing to data directory %s failed, the outcome is unknown: disk full"
                                        .formatted(folder));
                await().atMost(Duration.ofSeconds(60))
                        .untilAsserted(() -> {
                            disk.fillUpTo(0); // also with what RocksDB has given back since
                            assertSuspended(engine);
                        });
                assertHoldsAll(engine);

                disk.makeRoom();
                await().atMost(Duration.ofSeconds(60)).until(() -> write(engine, 10) == null);
                await().atMost(Duration.ofSeconds(60))
                        .until(() -> engine.replicas().notWritableReason() == null);
                assertHoldsAll(engine);
            }
            long applied = engine.appliedIndex(REGION);
            engine.close();
            try (StorageEngine reopened = StorageEngine.open(folder, OPTIONS)) {
                assertHoldsAll(reopened);
                assertThat(reopened.appliedIndex(REGION)).isEqualTo(applied);
            }
        } finally {
            engine.close();
        }
    }

    @Test
    void copiesARegionOnlyWhileThereIsSpaceToSpare() throws Exception {
        try (StorageEngine engine = StorageEngine.open(folder, OPTIONS)) {
            for (int i = 0; i < 100; i++) {
                assertThat(write(engine, 20_000)).isNull();
            }
            disk.fillUpTo(1 << 20);
            await().atMost(Duration.ofSeconds(60))
                    .until(() -> engine.replicas().notWritableReason() != null);
            Path out = engine.replicas().staging("out");
            assertThatThrownBy(
                            () -> engine.replicas().export(REGION, KeyRange.ALL, out, () -> false))
                    .isInstanceOf(NotWritableException.class)
                    .hasMessageContaining("disk full");
            assertHoldsAll(engine);
        }
    }

    @Test
    void servesReadsWhenTheDatabaseCannotBeReopened() throws Exception {
        try (StorageEngine engine = StorageEngine.open(folder, OPTIONS)) {
            assertThat(write(engine, 100)).isNull();
        }
        try (DataDirectory held = DataDirectory.lock(folder);
                RocksHandle live = RocksHandle.open(held, OPTIONS)) {
            disk.fillUpTo(0);
            assertThatThrownBy(live::reopen).isInstanceOf(StorageException.class);
            KvReader reader = new KvReader(live);
            assertThat(reader.get(key(0))).isNotNull();
            assertThat(reader.scan(new RangeScan(KeyRange.ALL, 10, 10_000)).entries()).hasSize(1);
            disk.makeRoom();
            live.reopen();
            assertThat(reader.get(key(0))).isNotNull();
        }
    }

    @ParameterizedTest
    @EnumSource
    void keepsAllThatALogAcknowledgedBeforeTheDiskWasFull(RaftLogEngine logEngine)
            throws Exception {
        StorageEngine.open(folder, OPTIONS.withRaftLogEngine(logEngine)).close();
        List<RaftLog.Entry> entry = List.of(new RaftLog.Entry(randomBytes(20_000), false));
        try (StorageEngine engine = StorageEngine.open(folder, OPTIONS)) {
            RaftLog log = engine.replicas().log(REGION);
            disk.fillUpTo(5 << 20);
            assertThat(appendUntilRefused(log, entry))
                    .isInstanceOf(WriteFailedException.class)
                    .hasMessageEndingWith("disk full");
            written = (int) log.lastIndex();
            assertThat(written).isGreaterThan(100);
            disk.makeRoom();
            assertThatThrownBy(() -> log.append(log.lastIndex() + 1, entry))
                    .isInstanceOf(NotWritableException.class);
            assertThat(log.read(written)).isEqualTo(entry.getFirst().bytes());
        }
        try (StorageEngine engine = StorageEngine.open(folder, OPTIONS)) {
            RaftLog log = engine.replicas().log(REGION);
            assertThat(log.lastIndex()).isEqualTo(written);
            log.append(written + 1, entry);
            for (int index = 1; index <= written + 1; index++) {
                assertThat(log.read(index)).isEqualTo(entry.getFirst().bytes());
            }
        }
    }

    private static Throwable appendUntilRefused(RaftLog log, List<RaftLog.Entry> entries) {
        while (true) {
            Throwable refusal = catchThrowable(() -> log.append(log.lastIndex() + 1, entries));
            if (refusal != null) {
                return refusal;
            }
        }
    }

    /** What {@link WriteStallRetry} tells a disk that is full from one that is slow by. */
    @Test
    void countsAFlushThatFailed() throws Exception {
        WriteSet effects = put(key(0), randomBytes(4 << 20)); // more than flushing gives back
        try (DataDirectory held = DataDirectory.lock(folder);
                RocksHandle live = RocksHandle.open(held, OPTIONS)) {
            live.use(database -> {
                assertThat(database.property(WriteStallRetry.BACKGROUND_ERRORS)).isZero();
                assertThatCode(() -> database.writeUnlogged(effects)).doesNotThrowAnyException();
                assertThatCode(() -> disk.fillUpTo(0)).doesNotThrowAnyException();
                assertThatThrownBy(database::flush).isInstanceOf(RocksDBException.class);
                assertThat(database.property(WriteStallRetry.BACKGROUND_ERRORS)).isPositive();
                return true;
            });
            disk.makeRoom();
        }
    }

    /** RocksDB refuses to until it looks again, some seconds later. */
    @Test
    void flushesOnceThereIsSpaceAgain() throws Exception {
        Bytes key = key(0);
        byte[] large = randomBytes(4 << 20); // more than flushing gives back
        try (DataDirectory held = DataDirectory.lock(folder);
                RocksHandle live = RocksHandle.open(held, OPTIONS)) {
            RocksStore database = live.use(open -> open);
            database.writeUnlogged(put(key, large));
            database.release(database.snapshot()); // from here on it is in RocksDB's memory
            disk.fillUpTo(0);
            assertThatThrownBy(database::flush).hasMessageContaining("No space left");
            disk.makeRoom();

            database.flush();

            assertThat(database.getFlushed(ColumnFamily.RAW, key.unsafeArray())).isEqualTo(large);
        }
    }

    /** A read in order needs them there; the refusal that it meets must not outlast its cause. */
    @Test
    void takesRecordsOverOnceThereIsSpaceAgainAlsoIfAReadWasRefused() throws Exception {
        Bytes waiting = key(1);
        byte[] small = randomBytes(10);
        try (DataDirectory held = DataDirectory.lock(folder);
                RocksHandle live = RocksHandle.open(held, OPTIONS)) {
            RocksStore database = live.use(open -> open);
            database.writeUnlogged(put(key(0), randomBytes(4 << 20)));
            database.release(database.snapshot()); // from here on it is in RocksDB's memory
            disk.fillUpTo(0);
            assertThatThrownBy(database::flush).hasMessageContaining("No space left");
            database.writeUnlogged(put(waiting, small));
            assertThatThrownBy(database::snapshot).hasMessageContaining("disk full");
            disk.makeRoom();

            database.writeUnlogged(put(key(2), small));
            database.flush();

            assertThat(database.getFlushed(ColumnFamily.RAW, waiting.unsafeArray()))
                    .isEqualTo(small);
        }
    }

    private static WriteSet put(Bytes key, byte[] value) {
        WriteSet effects = new WriteSet();
        effects.add(new Mutation(ColumnFamily.RAW, key, value));
        return effects;
    }

    @Test
    void saysThatTheDiskIsFullWhenAStoreCannotBeCreated() throws Exception {
        disk.fillUpTo(0);
        assertThatThrownBy(() -> StorageEngine.open(folder, OPTIONS))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining(folder.toString());
        disk.makeRoom();
        StorageEngine.open(folder, OPTIONS).close();
    }

    private void assertSuspended(StorageEngine engine) {
        String message = "data directory %s is not writable: disk full".formatted(folder);
        assertThat(write(engine, 10))
                .isInstanceOf(NotWritableException.class)
                .hasMessageStartingWith(message)
                .hasMessageMatching(".* [(]\\d+ KiB free, \\d+ KiB required[)]");
        assertThatThrownBy(() -> engine.newBatch(REGION))
                .isInstanceOf(NotWritableException.class)
                .hasMessageStartingWith(message);
        assertThatThrownBy(() -> engine.putRegion(REGION, new byte[0]))
                .isInstanceOf(NotWritableException.class);
        assertThat(engine.replicas().notWritableReason()).isEqualTo("disk full");
    }

    private Throwable writeUntilRefused(StorageEngine engine, int valueBytes) {
        while (true) {
            Throwable refusal = write(engine, valueBytes);
            if (refusal != null) {
                return refusal;
            }
        }
    }

    private @Nullable Throwable write(StorageEngine engine, int valueBytes) {
        Bytes key = key(written);
        Bytes value = Bytes.wrap(randomBytes(valueBytes));
        Throwable refusal =
                catchThrowable(() -> EngineTest.write(engine, batch -> batch.put(key, value)));
        if (refusal == null) {
            written++;
        }
        return refusal;
    }

    /** They do not compress. */
    private byte[] randomBytes(int count) {
        byte[] bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    private void assertHoldsAll(StorageEngine engine) {
        for (int i = 0; i < written; i++) {
            assertThat(engine.get(key(i))).as("key %d of %d", i, written).isNotNull();
        }
    }

    private static Bytes key(int i) {
        return Bytes.utf8("key" + i);
    }
}
