package io.flaredb.storage.raftlog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.testfaults.DirectoryCopy;
import io.flaredb.testlog.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.FlushOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * The same defects must stop the log where it was synced, and must not where it was not. Each test
 * writes a log, takes an image of its files, and opens altered copies of the image.
 */
final class TornWriteTest {
    private static final StorageOptions OPTIONS = new StorageOptions(1 << 20, 0, 1 << 20);
    private static final RegionId REGION = new RegionId(7);
    private static final int SECTOR = 512;
    private static final int BLOCK = 32 * 1024;

    private final Random random = new Random(TestSeed.get());
    private final List<byte[]> written = new ArrayList<>();

    @TempDir Path temp;
    private DataDirectory live;
    private RaftLogStore store;

    @BeforeEach
    void createLog() {
        live = DataDirectory.lock(temp.resolve("live"));
        RaftLogStore.create(live, OPTIONS);
        store = RaftLogStore.open(live, OPTIONS);
    }

    @AfterEach
    void closeLog() {
        store.close();
        live.close();
    }

    @Test
    void refusesAnySyncedSectorThatIsZeroedOrCorrupt() throws Exception {
        writeSynced(100, 100, 3_000, 100, 70_000, 100, 100, 100, 100);
        Path wal = newest(image(), "*.log");
        byte[] intact = Files.readAllBytes(wal);

        for (int at = 0; at < intact.length; at += SECTOR) {
            assertRefused(wal, zeroed(intact, at, at + SECTOR));
            assertRefused(wal, corrupt(intact, at, at + SECTOR));
        }
    }

    @Test
    void refusesSyncedWalThatIsZeroedShortenedOrMissing() throws Exception {
        writeSynced(100);
        int firstRecord = size(live.path(), "*.log");
        writeSynced(100);
        Path image = image();
        Path wal = newest(image, "*.log");
        byte[] intact = Files.readAllBytes(wal);

        assertRefused(wal, new byte[intact.length]);
        assertRefused(wal, zeroed(intact, firstRecord, intact.length));
        for (int length : new int[] {0, firstRecord, intact.length - 1}) {
            assertRefused(wal, Arrays.copyOf(intact, length));
        }
        Files.delete(wal);
        assertThatThrownBy(() -> recover(image)).isInstanceOf(DataCorruptionException.class);
    }

    @Test
    void laterWritesRevealDamageAfterAPowerLossHasSetTheMarkBack() throws Exception {
        byte[] mark = mark(live.path());
        writeSynced(100, 100, 2_000, 70_000, 600);
        Path image = image();
        setMark(image, mark);
        Path wal = newest(image, "*.log");
        byte[] intact = Files.readAllBytes(wal);

        for (int at : new int[] {0, 2 * SECTOR, BLOCK - SECTOR, BLOCK, 2 * BLOCK}) {
            assertRefused(wal, zeroed(intact, at, at + SECTOR));
        }
    }

    @Test
    void opensWithAnySectorsOfUnsyncedWritesZeroedOrReordered() throws Exception {
        writeSynced(100, 100);
        int synced = size(live.path(), "*.log");
        write(100, 2_000, 100, 70_000, 100, 600, 100);
        Path image = image();
        Path wal = newest(image, "*.log");
        byte[] intact = Files.readAllBytes(wal);

        List<byte[]> torn = new ArrayList<>();
        torn.add(zeroed(intact, synced, SECTOR));
        torn.add(zeroed(intact, synced, BLOCK));
        torn.add(zeroed(intact, BLOCK, BLOCK + SECTOR));
        torn.add(zeroed(intact, 4_096, intact.length));
        for (int i = 0; i < 6; i++) {
            byte[] bytes = intact.clone();
            for (int changes = 1 << i; changes > 0; changes--) {
                int to = SECTOR * random.nextInt(1, intact.length / SECTOR);
                int from = SECTOR * random.nextInt(1, intact.length / SECTOR);
                byte[] source = random.nextBoolean() ? intact : new byte[intact.length];
                System.arraycopy(source, from, bytes, to, SECTOR);
            }
            torn.add(bytes);
        }
        for (byte[] bytes : torn) {
            Files.write(wal, bytes);
            assertThat(recoverCopy(image)).isGreaterThanOrEqualTo(2);
        }
    }

    @Test
    void opensWithTornFirstWriteAfterAFlush() throws Exception {
        writeSynced(100, 100);
        flush();
        write(2_000, 100);
        Path image = image();
        Path wal = newest(image, "*.log");
        byte[] intact = Files.readAllBytes(wal);

        for (int end : new int[] {SECTOR, intact.length}) {
            Files.write(wal, zeroed(intact, 0, end));
            assertThat(recoverCopy(image)).isEqualTo(2);
        }
    }

    @Test
    void refusesDamageInAnOlderWalFile() throws Exception {
        writeSynced(100, 2_000);
        int firstFile = size(live.path(), "*.log");
        writeSynced(100);
        Path image = image();
        Path older = newest(image, "*.log");
        byte[] bytes = splitWal(older, firstFile);
        assertThat(recoverCopy(image)).isEqualTo(3);

        assertRefused(older, zeroed(bytes, 0, SECTOR));
        assertRefused(older, zeroed(bytes, 4 * SECTOR, bytes.length));
    }

    @Test
    void discardsUnsyncedWritesBehindAGapInAnOlderWalFile() throws Exception {
        writeSynced(100);
        int synced = size(live.path(), "*.log");
        write(2_000);
        int firstFile = size(live.path(), "*.log");
        write(100);
        Path image = image();
        Path older = newest(image, "*.log");
        byte[] bytes = splitWal(older, firstFile);

        for (byte[] torn :
                List.of(
                        Arrays.copyOf(bytes, synced),
                        Arrays.copyOf(bytes, SECTOR),
                        zeroed(bytes, SECTOR, 2 * SECTOR))) {
            Files.write(older, torn);
            assertThat(recoverCopy(image)).isEqualTo(1);
        }
    }

    @Test
    void refusesDamageInSyncedManifestRecordsAndDiscardsTornOnes() throws Exception {
        writeSynced(100);
        int beforeFlush = size(live.path(), "MANIFEST-*");
        byte[] markBeforeFlush = mark(live.path());
        flush();
        writeSynced(100);
        Path image = image();
        Path manifest = newest(image, "MANIFEST-*");
        byte[] intact = Files.readAllBytes(manifest);

        assertRefused(manifest, zeroed(intact, beforeFlush, intact.length));
        assertRefused(manifest, zeroed(intact, intact.length - 3, intact.length));

        Files.write(manifest, intact);
        Files.write(manifest, corrupt(new byte[900], 600, 900), StandardOpenOption.APPEND);
        assertThat(recoverCopy(image)).isEqualTo(2);

        setMark(image, markBeforeFlush); // the WAL still shows that the flush is missing
        Files.write(manifest, zeroed(intact, intact.length - 3, intact.length));
        assertThatThrownBy(() -> recover(image)).isInstanceOf(DataCorruptionException.class);
    }

    /** The mark of an earlier run remains when an older release has opened the directory since. */
    @Test
    void acceptsOnlyAnUnfinishedLastWriteFromAWriterThatRecordsNoSyncs() throws Exception {
        store.close();
        List<ColumnFamilyHandle> handles = new ArrayList<>();
        List<ColumnFamilyDescriptor> families =
                Stream.of("default", "raft_log", "raft_state")
                        .map(name -> new ColumnFamilyDescriptor(name.getBytes(UTF_8)))
                        .toList();
        Path image;
        try (RocksDB rocks = RocksDB.open(store.path().toString(), families, handles)) {
            for (int bytes : new int[] {100, 2_000, 100, 40_000, 100, 3_000}) {
                byte[] payload = nextPayload(bytes);
                rocks.put(handles.get(1), LogKeys.entry(REGION, written.size()), payload);
            }
            image = image();
            handles.forEach(ColumnFamilyHandle::close);
        }
        Path wal = newest(image, "*.log");
        byte[] intact = Files.readAllBytes(wal);
        int lastSectors = (intact.length / SECTOR - 2) * SECTOR;

        for (int at : new int[] {0, 2 * SECTOR, BLOCK, lastSectors}) {
            assertRefused(wal, zeroed(intact, at, at + SECTOR));
        }
        assertRefused(wal, new byte[intact.length]);
        assertRefused(wal, corrupt(intact, lastSectors, intact.length));
        for (byte[] torn :
                List.of(
                        Arrays.copyOf(intact, lastSectors),
                        zeroed(intact, lastSectors, intact.length))) {
            Files.write(wal, torn);
            assertThat(recoverCopy(image)).isEqualTo(5);
        }
        Files.write(wal, zeroed(Arrays.copyOf(intact, BLOCK + 4_096), BLOCK, intact.length));
        assertThat(recoverCopy(image)).isEqualTo(3);
    }

    @Test
    void opensIntactLogWhoseMarkIsDamaged() throws Exception {
        writeSynced(100, 100);
        Path image = image();
        setMark(image, corrupt(new byte[36], 0, 36));

        assertThat(recover(image)).isEqualTo(2);
    }

    private void write(int... payloadBytes) throws DiskWriteException {
        for (int bytes : payloadBytes) {
            byte[] payload = nextPayload(bytes);
            byte[] key = LogKeys.entry(REGION, written.size());
            store.write(batch -> batch.put(store.entries(), key, payload));
        }
    }

    private void writeSynced(int... payloadBytes) throws DiskWriteException {
        for (int bytes : payloadBytes) {
            write(bytes);
            store.sync();
        }
    }

    private byte[] nextPayload(int bytes) {
        written.add(corrupt(new byte[bytes], 0, bytes));
        return written.getLast();
    }

    private void flush() throws RocksDBException {
        try (FlushOptions options = new FlushOptions()) {
            store.read(rocks -> rocks).flush(options, List.of(store.entries(), store.state()));
        }
    }

    private Path image() {
        Path image = temp.resolve("image");
        DirectoryCopy.make(live.path(), image);
        return image;
    }

    /** Moves the end of a WAL to a newer file, as a memtable switch does, and returns the rest. */
    private static byte[] splitWal(Path wal, int offset) throws IOException {
        byte[] bytes = Files.readAllBytes(wal);
        Files.write(
                wal.resolveSibling("000900.log"), Arrays.copyOfRange(bytes, offset, bytes.length));
        Files.write(wal, Arrays.copyOf(bytes, offset));
        return Arrays.copyOf(bytes, offset);
    }

    private void assertRefused(Path file, byte[] content) throws IOException {
        Files.write(file, content);

        assertThatThrownBy(() -> recover(temp.resolve("image")))
                .isInstanceOf(DataCorruptionException.class);
        assertThat(Files.readAllBytes(file)).isEqualTo(content);
    }

    private long recoverCopy(Path image) {
        Path copy = temp.resolve("copy");
        DirectoryCopy.make(image, copy);
        return recover(copy);
    }

    /** Returns the number of entries, which must be a prefix of the written ones. */
    private long recover(Path path) {
        try (DataDirectory directory = DataDirectory.lock(path);
                RaftLogStore recovered = RaftLogStore.open(directory, OPTIONS)) {
            RegionLog log = recovered.log(REGION);
            for (int index = 1; index <= log.lastIndex(); index++) {
                assertThat(log.read(index)).isEqualTo(written.get(index - 1));
            }
            return log.lastIndex();
        }
    }

    private static byte[] mark(Path dataDirectory) throws IOException {
        return Files.readAllBytes(dataDirectory.resolve("raft/SYNCED"));
    }

    private static void setMark(Path dataDirectory, byte[] mark) throws IOException {
        Files.write(dataDirectory.resolve("raft/SYNCED"), mark);
    }

    private static int size(Path dataDirectory, String glob) throws IOException {
        return (int) Files.size(newest(dataDirectory, glob));
    }

    private static Path newest(Path dataDirectory, String glob) {
        return DataDirectory.list(dataDirectory.resolve(RaftLogStore.DIRECTORY), glob).stream()
                .max(Path::compareTo)
                .orElseThrow();
    }

    private static byte[] zeroed(byte[] bytes, int from, int to) {
        byte[] copy = bytes.clone();
        Arrays.fill(copy, from, Math.min(to, bytes.length), (byte) 0);
        return copy;
    }

    private byte[] corrupt(byte[] bytes, int from, int to) {
        byte[] copy = bytes.clone();
        for (int i = from; i < Math.min(to, bytes.length); i++) {
            copy[i] ^= (byte) random.nextInt(1, 256);
        }
        return copy;
    }
}
