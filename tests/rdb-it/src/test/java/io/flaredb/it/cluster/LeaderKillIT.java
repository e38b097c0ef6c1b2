package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Alternately kills the leader and a follower while several clients write, and verifies that all
 * acknowledged writes survive.
 *
 * <p>{@code scripts/failover.sh} runs the long version. The test prints how long writes were
 * unavailable but does not assert on it, because it depends on the machine. The seed determines
 * which server is killed and when; it does not determine process or thread scheduling.
 */
class LeaderKillIT {
    private static final int ROUNDS = Integer.getInteger("flaredb.it.failovers", 2);
    private static final long SEED = TestSeed.get();
    private static final int SERVERS = 3;
    private static final int CLIENTS = 3;
    private static final int MAX_WRITES_PER_ROUND = 1_000;

    /** Longer than an election, so that most operations succeed across a failover. */
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(10);

    private static final Bytes PROBE = Bytes.utf8("probe");

    @TempDir Path directory;

    private final Random random = new Random(SEED);

    @Test
    void staysAvailableAndLosesNoWritesWhenServersAreKilled() throws Exception {
        log("seed=%d rounds=%d".formatted(SEED, ROUNDS));
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, SERVERS, "--initial-regions=m")) {
            FlareDb db = cluster.client(OPERATION_TIMEOUT);
            OutageMeter leaders = new OutageMeter("leader killed", db, PROBE);
            OutageMeter followers = new OutageMeter("follower killed", db, PROBE);
            List<FlareDb> clients =
                    Stream.generate(() -> cluster.client(OPERATION_TIMEOUT))
                            .limit(CLIENTS)
                            .toList();
            Load load = new Load(clients, random.nextLong());
            try (load) {
                for (int round = 1; round <= ROUNDS; round++) {
                    load.awaitWrites(1 + random.nextInt(MAX_WRITES_PER_ROUND));
                    boolean killLeader = round % 2 == 1;
                    int victim = victim(cluster, db, killLeader);
                    Duration outage =
                            (killLeader ? leaders : followers).measure(() -> cluster.kill(victim));
                    load.awaitWrites(100);
                    load.pause();
                    load.check(false);
                    load.resume();
                    cluster.start(victim);
                    ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
                    log(
                            "round %d: %s (store %d) killed, writes resumed after %d ms; %s"
                                    .formatted(
                                            round,
                                            killLeader ? "leader" : "follower",
                                            cluster.storeId(victim),
                                            outage.toMillis(),
                                            load.report().summary()));
                    assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
                }
                load.pause();
                load.check(false);
                load.resume();
            }
            log(load.report().summary());
            log(leaders.summary() + "; " + followers.summary() + "; seed=" + SEED);
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    private int victim(ReplicatedCluster cluster, FlareDb db, boolean leader) {
        int leaderIndex = ReplicaInspector.leader(cluster, db, PROBE);
        return leader ? leaderIndex : (leaderIndex + 1 + random.nextInt(SERVERS - 1)) % SERVERS;
    }

    @SuppressWarnings("SystemOut") // progress output
    private static void log(String line) {
        System.out.println("failover: " + line);
    }
}
