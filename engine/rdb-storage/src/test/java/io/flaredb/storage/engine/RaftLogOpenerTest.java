package io.flaredb.storage.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.DirectoryCopy;
import io.flaredb.storage.RaftLogEngine;
import io.flaredb.storage.RawStore;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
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
                        "extensions");
        assertThat(columnFamilies(dir.resolve("raft")))
                .containsExactlyInAnyOrder("default", "raft_log", "raft_state");
        assertThat(dir.resolve("raft-log")).doesNotExist();
    }

    /** Leaves a directory that has no log and records no engine. */
    private static void removeLog(Path data) {
        DirectoryCopy.delete(data.resolve("raft"));
        RawStore.delete(
                data, ColumnFamily.RAFT_STATE, Bytes.wrap(StateKey.RAFT_LOG_ENGINE.encode()));
    }

    @ParameterizedTest
    @EnumSource
    void usesRecordedEngineWhenNoneIsRequested(RaftLogEngine created) {
        append(dir, OPTIONS.withRaftLogEngine(created));

        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
            assertThat(engine.replicas().log(REGION).lastIndex()).isEqualTo(1);
        }
        assertThat(DataDirectory.list(dir, "raft*")).containsExactly(logDirectory(dir, created));
    }

    @ParameterizedTest
    @EnumSource
    void rejectsEngineOtherThanTheRecordedOne(RaftLogEngine created) {
        append(dir, OPTIONS.withRaftLogEngine(created));
        RaftLogEngine requested = otherThan(created);

        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS.withRaftLogEngine(requested)))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining(
                        "uses the Raft log engine %s, but %s was requested", created, requested);
        append(dir, OPTIONS);
    }

    @ParameterizedTest
    @EnumSource
    void rejectsDirectoryWhoseLogIsMissingOrEmpty(RaftLogEngine created) throws Exception {
        append(dir, OPTIONS.withRaftLogEngine(created));

        DirectoryCopy.delete(logDirectory(dir, created));
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class);

        Files.createDirectory(logDirectory(dir, created));
        assertThatThrownBy(() -> StorageEngine.open(dir, OPTIONS))
                .isInstanceOf(DataCorruptionException.class);
    }

    /** The placement driver rejects a store that reports a lower position than before. */
    @ParameterizedTest
    @EnumSource
    void reportsLowerPositionAfterOnlyTheLogIsRolledBack(RaftLogEngine created) {
        append(dir, OPTIONS.withRaftLogEngine(created));
        DirectoryCopy.make(logDirectory(dir, created), other);
        long reported = append(dir, OPTIONS);
        DirectoryCopy.make(other, logDirectory(dir, created));

        for (int restart = 0; restart < 3; restart++) { // restarts must not advance the position
            try (StorageEngine engine = StorageEngine.open(dir, OPTIONS)) {
                assertThat(engine.replicas().durableLogPosition()).isLessThan(reported);
            }
        }
    }

    @ParameterizedTest
    @EnumSource
    void replacesUnusedLogLeftByInterruptedCreation(RaftLogEngine interrupted) {
        StorageEngine.open(other, OPTIONS.withRaftLogEngine(interrupted)).close();
        for (RaftLogEngine requested : RaftLogEngine.values()) {
            Path data = dir.resolve(requested.toString());
            StorageEngine.open(data, OPTIONS).close();
            removeLog(data);
            DirectoryCopy.make(logDirectory(other, interrupted), logDirectory(data, interrupted));

            append(data, OPTIONS.withRaftLogEngine(requested));

            assertThat(DataDirectory.list(data, "raft*"))
                    .containsExactly(logDirectory(data, requested));
        }
    }

    @ParameterizedTest
    @EnumSource
    void preservesLogWhenTheDataInstanceIsLost(RaftLogEngine created) throws Exception {
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS.withRaftLogEngine(created))) {
            append(engine);
            DirectoryCopy.make(dir, other);
        }
        for (Path wal : DataDirectory.list(other, "*.log")) {
            Files.write(wal, new byte[0]);
        }

        for (int attempt = 0; attempt < 2; attempt++) {
            assertThatThrownBy(() -> StorageEngine.open(other, OPTIONS))
                    .isInstanceOf(DataCorruptionException.class)
                    .hasMessageContaining("has a Raft log, but its other data is missing");
        }
    }

    /** Appends one entry and returns the durable position. */
    private static long append(Path data, StorageOptions options) {
        try (StorageEngine engine = StorageEngine.open(data, options)) {
            append(engine);
            return engine.replicas().durableLogPosition();
        }
    }

    private static void append(StorageEngine engine) {
        RaftLog log = engine.replicas().log(REGION);
        log.append(log.lastIndex() + 1, List.of(new RaftLog.Entry(new byte[] {1}, false)));
    }

    private static Path logDirectory(Path data, RaftLogEngine engine) {
        return data.resolve(engine == RaftLogEngine.ROCKSDB ? "raft" : "raft-log");
    }

    private static RaftLogEngine otherThan(RaftLogEngine engine) {
        return engine == RaftLogEngine.ROCKSDB ? RaftLogEngine.SEGMENTS : RaftLogEngine.ROCKSDB;
    }

    private static List<String> columnFamilies(Path instance) throws RocksDBException {
        try (Options options = new Options()) {
            return RocksDB.listColumnFamilies(options, instance.toString()).stream()
                    .map(name -> new String(name, UTF_8))
                    .toList();
        }
    }
}
