package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.rocksdb.Env;
import org.rocksdb.Priority;

/** Verifies that a write stall of the data instance does not block the Raft log. */
@Isolated("stops the process-wide RocksDB thread pools")
class WriteStallIsolationTest {
    private static final int WRITE_BUFFER_BYTES = 1 << 20;
    private static final StorageOptions OPTIONS =
            new StorageOptions(8 << 20, 0, WRITE_BUFFER_BYTES);
    private static final RegionId REGION = new RegionId(7);
    private static final Duration DEADLINE = Duration.ofSeconds(60);

    @TempDir Path dir;

    @Test
    void appendsAndVotesProceedDuringDataWriteStall() {
        try (StorageEngine engine = StorageEngine.open(dir, OPTIONS);
                ExecutorService threads = Executors.newCachedThreadPool()) {
            RaftLog log = engine.raftLogs().log(REGION);
            Env env = Env.getDefault();
            int flushThreads = env.getBackgroundThreads(Priority.HIGH);
            int compactionThreads = env.getBackgroundThreads(Priority.LOW);
            CompletableFuture<Void> dataWrites;
            try {
                env.setBackgroundThreads(0, Priority.HIGH);
                env.setBackgroundThreads(0, Priority.LOW); // would otherwise run the flushes
                dataWrites = CompletableFuture.runAsync(() -> overfillMemtables(engine), threads);
                await().atMost(DEADLINE)
                        .until(() ->
                                Files.readString(dir.resolve("LOG")).contains("Stopping writes"));

                assertThat(CompletableFuture.runAsync(() -> voteAndAppend(log), threads))
                        .succeedsWithin(DEADLINE);
                assertThat(dataWrites).isNotDone();
            } finally {
                env.setBackgroundThreads(flushThreads, Priority.HIGH);
                env.setBackgroundThreads(compactionThreads, Priority.LOW);
            }

            assertThat(dataWrites).succeedsWithin(DEADLINE);
            assertThat(log.hardState()).isEqualTo(new HardState(20, "me"));
            assertThat(log.lastIndex()).isEqualTo(20);
        }
    }

    private static void overfillMemtables(StorageEngine engine) {
        for (int i = 0; i < 10; i++) {
            engine.putRegion(REGION, new byte[WRITE_BUFFER_BYTES]);
        }
    }

    private static void voteAndAppend(RaftLog log) {
        for (int i = 1; i <= 20; i++) {
            log.save(new HardState(i, "me"));
            log.append(i, List.of(new RaftLog.Entry(new byte[100], false)));
            assertThat(log.read(i)).hasSize(100);
        }
    }
}
