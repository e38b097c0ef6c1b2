package io.flaredb.storage.raftlog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.SmallDisk;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.testfaults.DirectoryCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.FlushOptions;

/** Tests what is specific to the RocksDB engine: file corruption, disk usage and options. */
class RaftLogStoreTest {
    private static final StorageOptions OPTIONS = new StorageOptions(1 << 20, 0, 1 << 20);
    private static final RegionId REGION = new RegionId(7);
    private static final HardState VOTE = new HardState(3, "me");
    private static final int ENTRIES = 6;
    private static final Duration DEADLINE = Duration.ofSeconds(60);

    @TempDir Path temp;

    @Test
    void detectsFlippedByteAnywhereInWal() throws Exception {
        Path killed = writeAndKill();
        Path wal = largest(killed, "*.log");
        byte[] bytes = Files.readAllBytes(wal);

        for (int offset = 0; offset < bytes.length; offset += 13) {
            assertRejectsFlip(killed, wal, offset);
        }
        // RocksDB itself would mistake a corrupt record header for a torn tail.
        for (int record = 0; record < bytes.length; record += 7 + length(bytes, record)) {
            for (int offset = 4; offset < 7; offset++) {
                assertRejectsFlip(killed, wal, record + offset);
            }
        }
    }

    @Test
    void detectsFlippedByteInManifest() throws Exception {
        Path killed = writeAndKill();
        Path manifest = largest(killed, "MANIFEST-*");

        for (int offset = 0; offset < Files.size(manifest); offset += 11) {
            assertRejectsFlip(killed, manifest, offset);
        }
    }

    @Test
    void detectsFlippedByteInSstFileOnOpen() throws Exception {
        Path killed = writeAndKill();
        withLog(killed, log -> {}); // recovery flushes the WAL

        assertRejectsFlip(killed, largest(killed, "*.sst"), 100);
    }

    @Test
    void detectsCorruptOrMissingBlobFileOnOpen() throws Exception {
        Path data = writeAndKill();
        withLog(data, log -> append(log, 2 << 20));
        withLog(data, log -> assertThat(log.read(ENTRIES + 1)).isNotNull());

        assertRejectsFlip(data, largest(data, "*.blob"), 1 << 20);
        Files.delete(largest(data, "*.blob"));
        assertThatThrownBy(() -> withLog(data, log -> {}))
                .hasMessageContaining(".blob: No such file");
    }

    @Test
    void reclaimsDeletedEntriesInBlobFiles() throws Exception {
        try (DataDirectory directory = DataDirectory.lock(temp.resolve("data"));
                RaftLogStore store = create(directory)) {
            RegionLog log = store.log(REGION);
            for (int i = 0; i < 8; i++) {
                append(log, 2 << 20);
            }
            store.reclaimSpace();
            assertThat(store.sizeBytes()).isGreaterThan(16 << 20);

            append(log, 2 << 20);
            log.truncatePrefix(9);
            log.truncatePrefix(9); // deletes the entries that the first call retained
            store.reclaimSpace();

            assertThat(store.sizeBytes()).isBetween(2L << 20, 3L << 20);
            assertThat(log.read(9)).isNotNull();
        }
    }

    @Test
    void detectsMissingFiles() throws Exception {
        Path killed = writeAndKill();
        withLog(killed, log -> {});

        for (String glob : List.of("*.sst", "CURRENT", "MANIFEST-*")) {
            Path copy = temp.resolve("copy");
            DirectoryCopy.make(killed, copy);
            Files.delete(largest(copy, glob));

            assertThatThrownBy(() -> withLog(copy, log -> {}))
                    .as(glob)
                    .isInstanceOf(DataCorruptionException.class);
        }
    }

    /** Without the count, a write would wait forever for the end of the resulting stall. */
    @Test
    void countsFailedFlushes() throws Exception {
        try (DataDirectory directory = DataDirectory.lock(temp);
                RaftLogStore store = create(directory);
                FlushOptions background = new FlushOptions().setWaitForFlush(false)) {
            append(store.log(REGION), 100);
            for (int number = 0; number < 100; number++) { // no SST file can be created
                Files.createDirectory(store.path().resolve("%06d.sst".formatted(number)));
            }

            store.read(rocks -> rocks).flush(background, store.entries());

            await().atMost(DEADLINE).until(() -> store.backgroundErrors() > 0);
        }
    }

    @Test
    void appendsFromCallbackShareTheFsync() throws Exception {
        try (DataDirectory directory = DataDirectory.lock(temp);
                RaftLogStore store = create(directory)) {
            RegionLog other = store.log(new RegionId(8));
            long[] positions = new long[2];

            store.log(REGION)
                    .append(
                            entry(10),
                            () -> {
                                positions[0] = store.durablePosition();
                                append(other, 10);
                                positions[1] = store.durablePosition();
                            });

            assertThat(positions).containsExactly(0, 2);
        }
    }

    @Test
    void boundsDiskUsageWhileLogIsCompacted() throws Exception {
        try (DataDirectory directory = DataDirectory.lock(temp);
                RaftLogStore store = create(directory)) {
            RegionLog log = store.log(REGION);
            for (int i = 1; i <= 400; i++) { // 40 MB in total
                append(log, 100_000);
                if (i % 5 == 0) {
                    log.truncatePrefix(i);
                }
            }

            await().atMost(DEADLINE).until(() -> sizeBytes(temp) < 15_000_000);
        }
    }

    @Test
    void reclaimsDeletedEntriesWithoutFurtherWritesWhenDiskIsFull() throws Exception {
        try (SmallDisk disk = SmallDisk.mount(temp.resolve("disk"), 24);
                DataDirectory directory = DataDirectory.lock(disk.path().resolve("data"));
                RaftLogStore store = create(directory)) {
            RegionLog log = store.log(REGION);
            for (int i = 0; i < 40; i++) {
                append(log, 100_000);
            }
            await().atMost(DEADLINE).until(store::hasReclaimableSpace);
            disk.fillUpTo(3 << 20);

            log.truncatePrefix(40);
            log.truncatePrefix(40);

            await().atMost(DEADLINE).until(() -> sizeBytes(directory.path()) < 1_000_000);
            assertThat(store.hasReclaimableSpace()).isFalse();
            assertThat(log.read(40)).hasSize(100_000);
        }
    }

    @Test
    void reclaimsEntriesDeletedBeforeRestartWhenDiskIsFull() throws Exception {
        try (SmallDisk disk = SmallDisk.mount(temp.resolve("disk"), 24);
                DataDirectory directory = DataDirectory.lock(disk.path().resolve("data"))) {
            try (RaftLogStore store = create(directory)) {
                RegionLog log = store.log(REGION);
                for (int i = 0; i < 40; i++) {
                    append(log, 100_000);
                }
                log.reset(1);
            }

            try (RaftLogStore store = RaftLogStore.open(directory, OPTIONS)) {
                disk.fillUpTo(3 << 20);

                await().atMost(DEADLINE).until(() -> sizeBytes(directory.path()) < 1_000_000);
                assertThat(store.hasReclaimableSpace()).isFalse();
            }
        }
    }

    /** RocksDB silently ignores an unknown option name. */
    @Test
    void appliesOptionsThatHaveNoSetter() throws Exception {
        assertThat(Files.readString(writeAndKill().resolve("raft/LOG")))
                .contains("track_and_verify_wals_in_manifest: 1")
                .contains("memtable_insert_with_hint_prefix_extractor: rocksdb.FixedPrefix");
    }

    /** Returns a data directory whose vote and entries are only in the WAL. */
    private Path writeAndKill() throws DiskWriteException {
        Path killed = temp.resolve("killed");
        try (DataDirectory directory = DataDirectory.lock(temp.resolve("live"));
                RaftLogStore store = create(directory)) {
            RegionLog log = store.log(REGION);
            log.save(VOTE);
            for (int i = 0; i < ENTRIES; i++) {
                append(log, 50);
            }
            DirectoryCopy.make(directory.path(), killed);
        }
        return killed;
    }

    private void assertRejectsFlip(Path dataDirectory, Path file, int offset) throws IOException {
        Path copy = temp.resolve("copy");
        DirectoryCopy.make(dataDirectory, copy);
        byte[] bytes = Files.readAllBytes(file);
        bytes[offset] ^= (byte) 0xff;
        Files.write(copy.resolve(dataDirectory.relativize(file)), bytes);

        assertThatThrownBy(() -> withLog(copy, log -> {}))
                .as("byte %d of %s", offset, file.getFileName())
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining(copy.toString());
    }

    private static RaftLogStore create(DataDirectory directory) {
        RaftLogStore.create(directory, OPTIONS);
        return RaftLogStore.open(directory, OPTIONS);
    }

    private static void withLog(Path dataDirectory, Consumer<RegionLog> action) {
        try (DataDirectory directory = DataDirectory.lock(dataDirectory);
                RaftLogStore store = RaftLogStore.open(directory, OPTIONS)) {
            action.accept(store.log(REGION));
        }
    }

    private static void append(RegionLog log, int payloadBytes) {
        try {
            log.append(entry(payloadBytes), () -> {});
        } catch (DiskWriteException e) {
            throw new AssertionError(e);
        }
    }

    private static List<RaftLog.Entry> entry(int payloadBytes) {
        byte[] payload = new byte[payloadBytes];
        new Random(payloadBytes).nextBytes(payload);
        return List.of(new RaftLog.Entry(payload, false));
    }

    private static int length(byte[] wal, int record) {
        return Byte.toUnsignedInt(wal[record + 4]) | Byte.toUnsignedInt(wal[record + 5]) << 8;
    }

    private static Path largest(Path dataDirectory, String glob) {
        return DataDirectory.list(dataDirectory.resolve(RaftLogStore.DIRECTORY), glob).stream()
                .max(Comparator.comparingLong(file -> file.toFile().length()))
                .orElseThrow();
    }

    private static long sizeBytes(Path dataDirectory) {
        return DataDirectory.list(dataDirectory.resolve(RaftLogStore.DIRECTORY), "*.{sst,blob,log}")
                .stream()
                .mapToLong(file -> file.toFile().length())
                .sum();
    }
}
