package io.flaredb.raft.group;

import static io.flaredb.raft.testing.TestCluster.DEADLINE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.locks.Lock;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RaftMetricsTest {
    private static final int ENTRIES = 20;

    @TempDir Path dir;

    @Test
    void reportsLeadersApplyLagAndTheLossOfTheQuorum() {
        try (TestCluster cluster = new TestCluster(dir, 1_000_000)) {
            cluster.startAll(TestCluster.REGION, 1, 2, 3);
            cluster.pinLeader();
            TestStore leader = cluster.store(cluster.leader().self().storeId());
            long followerId = cluster.leader().self().storeId() % 3 + 1;
            TestStore follower = cluster.store(followerId);
            cluster.put("first", "1");

            assertThat(gauge(leader, "leaders")).isOne();
            assertThat(gauge(follower, "leaders")).isZero();
            assertThat(leader.metrics.get("flaredb.raft.elections.won").counter().count())
                    .isPositive();
            assertThat(leader.metrics.get("flaredb.raft.log.fsync.duration").timer().count())
                    .isPositive();

            Lock apply = follower.machine(TestCluster.REGION).applyLock;
            apply.lock();
            try {
                putEntries(cluster);
                await().atMost(DEADLINE)
                        .until(() -> gauge(follower, "apply.lag.entries") >= ENTRIES);
            } finally {
                apply.unlock();
            }
            await().atMost(DEADLINE).until(() -> gauge(follower, "apply.lag.entries") == 0);
            assertThat(follower.metrics.get("flaredb.raft.leader.changes").counter().count())
                    .isPositive();

            cluster.setElectionTimeout(TestCluster.FAST_ELECTIONS.electionTimeout());
            List.copyOf(cluster.stores.keySet()).stream()
                    .filter(id -> id != followerId)
                    .forEach(cluster::stop);
            await().atMost(DEADLINE).until(() -> gauge(follower, "leaderless.replicas") == 1);
            assertThat(leader.metrics.getMeters()).isEmpty();
        }
    }

    @Test
    void reportsTheReplicationLagOfAFollowerThatWaitsForASnapshot() {
        try (TestCluster cluster = new TestCluster(dir, 1_000_000, 1_024)) {
            cluster.open(1).start(TestCluster.REGION, 1, TestCluster.members(1, 2, 3));
            cluster.open(2).start(TestCluster.REGION, 2, TestCluster.members(1, 2, 3));
            cluster.pinLeader();
            TestStore leader = cluster.store(cluster.leader().self().storeId());
            for (int round = 0;
                    round < 3;
                    round++) { // compaction keeps the entries since the previous snapshot
                putEntries(cluster);
                cluster.leader().snapshot().join();
            }

            TestStore late = cluster.open(3);
            late.start(TestCluster.REGION, 3, TestCluster.members(1, 2, 3));

            await().atMost(DEADLINE)
                    .until(() -> gauge(late, "replication.lag.entries") >= 3 * ENTRIES);
            assertThat(gauge(leader, "replication.lag.entries")).isZero();
        }
    }

    /** The values do not compress, so a snapshot at 1 KiB/s takes longer than the test. */
    private static void putEntries(TestCluster cluster) {
        for (int i = 0; i < ENTRIES; i++) {
            cluster.put(
                    UUID.randomUUID().toString(),
                    Stream.generate(() -> UUID.randomUUID().toString())
                            .limit(200)
                            .collect(Collectors.joining()));
        }
    }

    private static double gauge(TestStore store, String name) {
        return store.metrics.get("flaredb.raft." + name).tag("component", "store").gauge().value();
    }
}
