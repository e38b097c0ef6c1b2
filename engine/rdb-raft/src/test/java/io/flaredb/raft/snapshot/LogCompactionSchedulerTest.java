package io.flaredb.raft.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.storage.RegionId;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogCompactionSchedulerTest {
    private static final RegionId BUSY = new RegionId(2);
    private static final RegionId OTHER = new RegionId(3);
    private static final int VALUE_BYTES = 256 << 10;
    private static final String VALUE = "x".repeat(VALUE_BYTES);

    @TempDir Path dir;
    private TestCluster cluster;

    @BeforeEach
    void start() {
        cluster = new TestCluster(dir, 1_000_000);
        cluster.startAll(BUSY, 1);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    void compactsLogsWhenCombinedSizeReachesThreshold() {
        cluster.startAll(OTHER, 1);
        write(OTHER, 2 << 20);

        writeUntilCompacted();

        await().atMost(TestCluster.DEADLINE).until(() -> isCompacted(OTHER));
    }

    @Test
    @Tag("full")
    void skipsRegionWithFewWrites() {
        cluster.startAll(OTHER, 1);
        write(OTHER, VALUE_BYTES);

        writeUntilCompacted();

        assertThat(isCompacted(OTHER)).isFalse();
    }

    @Test
    @Tag("full")
    void skipsRegionWithOtherReplicas() {
        cluster.startAll(OTHER, 1, 2);
        write(OTHER, 2 << 20);

        writeUntilCompacted();

        assertThat(isCompacted(OTHER)).isFalse();
    }

    @Test
    @SuppressWarnings("NullAway") // no snapshot is fetched
    void compactsAShortLogThatIsSlowToApply() {
        var snapshots =
                new SnapshotManager(
                        new ReplicaContext(
                                BUSY,
                                new RaftPeer(1, 1),
                                new RaftOptions(
                                        1,
                                        1,
                                        RaftTiming.of(Duration.ofSeconds(1)),
                                        100_000,
                                        HostRole.STORE),
                                cluster.store(1).engine,
                                null,
                                null,
                                _ -> {}),
                        null,
                        new LogCompactionScheduler());
        CompletableFuture<Boolean> requested = new CompletableFuture<>();
        snapshots.setSnapshotTask(() -> requested.complete(true));

        snapshots.applied(1, 1, TimeUnit.SECONDS.toNanos(6));
        snapshots.applied(1, 1, TimeUnit.SECONDS.toNanos(6));

        assertThat(requested).succeedsWithin(TestCluster.DEADLINE);
    }

    /** Writes slightly less than the busy region's own compaction threshold. */
    private void writeUntilCompacted() {
        write(BUSY, SnapshotManager.COMPACTION_THRESHOLD_BYTES - VALUE_BYTES);
        await().atMost(TestCluster.DEADLINE).until(() -> isCompacted(BUSY));
    }

    private void write(RegionId region, long bytes) {
        for (long i = 0; i < bytes / VALUE_BYTES; i++) {
            cluster.put(region, "k", VALUE);
        }
    }

    private boolean isCompacted(RegionId region) {
        return cluster.store(1).engine.raftLogs().log(region).snapshot() != null;
    }
}
