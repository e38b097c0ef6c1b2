package io.flaredb.storage.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.testfaults.DirectoryCopy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/** Tests how a data directory creates, records and finds its Raft log. */
class RaftLogOpenerTest {
    private static final StorageOptions OPTIONS = new StorageOptions(8 << 20, 0, 1 << 20);
    private static final RegionId REGION = new RegionId(7);

    @TempDir Path dir;
    @TempDir Path other;

    @Test
    void freshStoreHasTheSpecifiedColumnFamilies() throws Exception {
        StorageEngine.open(dir, OPTIONS, ProcessRole.STORE).close();

        assertThat(columnFamilies(dir))
                .containsExactlyInAnyOrder(
                        "default",
                        "cas",
                        "raft_state",
                        "requests",
                        "expiry",
                        "leases",
                        "transactions",
                        "history",
                        "extensions",
                        "large_cas");
        assertThat(columnFamilies(dir.resolve("raft")))
                .containsExactlyInAnyOrder("default", "raft_log", "raft_state");
    }

    /** Leaves a directory that has no log and no record of one. */
    private static void removeLog(Path data) {
        DirectoryCopy.delete(data.resolve("raft"));
        RawStore.delete(
                data, ColumnFamily.RAFT_STATE, Bytes.wrap(StateKey.RAFT_LOG_CREATED.encode()));
    }

    @Test
    void rejectsDirectoryWhoseLogIsMissingOrEmpty() throws Exception {
        append(dir);

        DirectoryCopy.delete(logDirectory(dir));
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class);

        Files.createDirectory(logDirectory(dir));
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class);
    }

    /** The placement driver rejects a store that reports a lower position than before. */
    @Test
    void reportsLowerPositionAfterOnlyTheLogIsRolledBack() {
        append(dir);
        DirectoryCopy.make(logDirectory(dir), other);
        long reported = append(dir);
        DirectoryCopy.make(other, logDirectory(dir));

        for (int restart = 0; restart < 3; restart++) { // restarts must not advance the position
            try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
                assertThat(engine.raftLogs().durablePosition()).isLessThan(reported);
            }
        }
    }

    @Test
    void replacesUnusedLogLeftByInterruptedCreation() {
        StorageEngine.open(other, OPTIONS).close();
        StorageEngine.open(dir, OPTIONS).close();
        removeLog(dir);
        DirectoryCopy.make(logDirectory(other), logDirectory(dir));

        assertThat(append(dir)).isPositive();
    }

    @Test
    void preservesLogWhenTheDataInstanceIsLost() throws Exception {
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            append(engine);
            DirectoryCopy.make(dir, other);
        }
        for (Path wal : DataDirectory.list(other, "*.log")) {
            Files.write(wal, new byte[0]);
        }
        Files.delete(other.resolve("SYNCED"));

        for (int attempt = 0; attempt < 2; attempt++) {
            assertThatThrownBy(() -> StorageEngine.open(other, OPTIONS))
                    .isInstanceOf(DataCorruptionException.class)
                    .hasMessageContaining("has a Raft log, but its other data is missing");
        }
    }

    /** Appends one entry and returns the durable position. */
    private static long append(Path data) {
        try (StorageEngine engine = StorageEngine.open(data, OPTIONS)) {
            append(engine);
            return engine.raftLogs().durablePosition();
        }
    }

    private static void append(StorageEngine engine) {
        RaftLog log = engine.raftLogs().log(REGION);
        log.append(log.lastIndex() + 1, List.of(new RaftLog.Entry(new byte[] {1}, false)));
    }

    private static Path logDirectory(Path data) {
        return data.resolve("raft");
    }

    private static List<String> columnFamilies(Path instance) throws RocksDBException {
        try (Options options = new Options()) {
            return RocksDB.listColumnFamilies(options, instance.toString()).stream()
                    .map(name -> new String(name, UTF_8))
                    .toList();
        }
    }
}
