package io.flaredb.storage.rocks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.testfaults.DirectoryCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.EnvOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileWriter;
import org.rocksdb.WriteBatch;

/** An SST file that is newer than a synced write must not hide the loss of that write's WAL. */
final class UnflushedWalTest {
    private static final byte[] DATA_KEY = {'a'};
    private static final int SECTOR = 512;

    @TempDir Path temp;
    private DataDirectory live;
    private RocksStore store;
    private int synced;

    @BeforeEach
    void createStore() throws RocksDBException {
        live = DataDirectory.lock(temp.resolve("live"));
        store = RocksStore.open(live, EngineFixture.SMALL, new RowCache(0));
        store.createFamilies(List.of(ColumnFamily.RAFT_STATE));
        writeData(1); // a file that overlaps this key needs a sequence number
        store.flush();
    }

    @AfterEach
    void closeStore() {
        store.close();
        live.close();
    }

    @Test
    void ingestionHidesNoLossOfEarlierWrites() throws Exception {
        for (int round = 0; round < 2; round++) {
            writeSynced(10);
            ingest();

            assertNoSilentLoss();
        }
    }

    @Test
    @Timeout(120)
    void ingestionHidesNoLossOfWritesDuringItsFlush() throws Exception {
        FutureTask<Boolean> ingestion =
                new FutureTask<>(() -> {
                    ingest();
                    return true;
                });
        writeSynced(1);
        store.setBackgroundWorkPaused(true);
        Thread.ofPlatform().start(ingestion);
        while (store.property("rocksdb.num-immutable-mem-table") == 0 && !ingestion.isDone()) {
            Thread.onSpinWait();
        }
        writeSynced(10);
        store.setBackgroundWorkPaused(false);
        ingestion.get();

        assertNoSilentLoss();
    }

    @Test
    void compactionOfOneColumnFamilyHidesNoLossInAnother() throws Exception {
        writeSynced(10);
        writeData(1);
        store.compact(ColumnFamily.RAW, KeyRange.ALL);

        assertNoSilentLoss();
    }

    @Test
    void fullMemtableOfOneColumnFamilyHidesNoLossInAnother() throws Exception {
        writeSynced(10);
        writeData((int) EngineFixture.SMALL.writeBufferBytes());
        writeData(1); // schedules the flush
        store.setBackgroundWorkPaused(true); // waits for it

        assertNoSilentLoss();
        store.setBackgroundWorkPaused(false);
    }

    @Test
    void opensWithTornWriteAfterAnIngestion() throws Exception {
        writeSynced(10);
        ingest();
        byte[] mark = Files.readAllBytes(live.path().resolve(SyncMark.FILE));
        Path wal = wals(live.path()).getLast();
        int syncedBytes = (int) Files.size(wal);
        writeSynced(1);
        Path image = image();
        Files.write(image.resolve(SyncMark.FILE), mark);
        byte[] bytes = Files.readAllBytes(wal);
        Arrays.fill(bytes, syncedBytes, bytes.length, (byte) 0);
        Files.write(image.resolve(wal.getFileName()), bytes);

        assertThat(recover(image)).isEqualTo(10);
    }

    private void assertNoSilentLoss() throws IOException {
        for (int zeroedBytes : new int[] {SECTOR, Integer.MAX_VALUE}) {
            Path image = image();
            for (Path wal : wals(image)) {
                byte[] bytes = Files.readAllBytes(wal);
                Arrays.fill(bytes, 0, Math.min(zeroedBytes, bytes.length), (byte) 0);
                Files.write(wal, bytes);
            }
            assertCompleteOrRefused(image);
        }
        Path image = image();
        for (Path wal : wals(image)) {
            Files.delete(wal);
        }
        assertCompleteOrRefused(image);
    }

    private void assertCompleteOrRefused(Path image) {
        try {
            assertThat(recover(image)).isEqualTo(synced);
        } catch (DataCorruptionException e) {
            assertThat(e).hasMessageContaining(image.toString());
        }
    }

    /** Returns the number of synced writes that the directory has. */
    private long recover(Path image) {
        try (DataDirectory directory = DataDirectory.lock(image);
                RocksStore opened =
                        RocksStore.open(directory, EngineFixture.SMALL, new RowCache(0))) {
            return IntStream.range(0, synced)
                    .filter(i -> opened.get(ColumnFamily.RAFT_STATE, key(i)) != null)
                    .count();
        }
    }

    private void writeSynced(int count) throws RocksDBException {
        for (int i = 0; i < count; i++) {
            try (WriteBatch batch = new WriteBatch()) {
                batch.put(store.handle(ColumnFamily.RAFT_STATE), key(synced++), new byte[100]);
                store.writeThenSync(batch);
            }
        }
    }

    private void writeData(int valueBytes) throws RocksDBException {
        try (WriteBatch batch = new WriteBatch()) {
            batch.put(store.handle(ColumnFamily.RAW), DATA_KEY, new byte[valueBytes]);
            store.write(batch);
        }
    }

    private void ingest() throws RocksDBException {
        String file = temp.resolve("snapshot.sst").toString();
        try (EnvOptions env = new EnvOptions();
                Options options = store.sstOptions();
                SstFileWriter writer = new SstFileWriter(env, options)) {
            writer.open(file);
            writer.put(DATA_KEY, new byte[2]);
            writer.finish();
        }
        store.ingest(ColumnFamily.RAW, List.of(file));
    }

    private Path image() {
        Path image = temp.resolve("image");
        DirectoryCopy.make(live.path(), image);
        return image;
    }

    private static List<Path> wals(Path directory) {
        return DataDirectory.list(directory, "*.log").stream().sorted().toList();
    }

    private static byte[] key(int i) {
        return ("key" + i).getBytes(UTF_8);
    }
}
