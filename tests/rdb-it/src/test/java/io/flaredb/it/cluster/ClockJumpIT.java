package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.fault.FakeClock;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a cluster while the wall clocks of the PD and the servers jump forward and backward. */
@Tag("full")
class ClockJumpIT {
    private static final int SERVERS = 3;
    private static final int LOGICAL_BITS = 18;
    private static final long ALMOST_A_DAY_MILLIS = Duration.ofHours(23).toMillis();
    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    void timestampsStayMonotonicAndCasSucceedsAcrossClockJumps() throws IOException {
        FakeClock.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        FakeClock pdClock = clock("pd-clock");
        List<FakeClock> clocks = new ArrayList<>();
        List<NodeSpec> servers = new ArrayList<>();
        for (int i = 0; i < SERVERS; i++) {
            clocks.add(clock("clock-" + i));
            servers.add(
                    NodeSpec.local(directory.resolve("server-" + i))
                            .with(clocks.get(i).environment()));
        }
        NodeSpec pd = NodeSpec.local(directory.resolve("pd")).with(pdClock.environment());
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, pd, servers, "--read-mode=lease")) {
            FlareDb db = cluster.client(Duration.ofSeconds(10));
            long now = db.tso().next();

            pdClock.set(Duration.ofDays(1));
            clocks.forEach(clock -> clock.set(Duration.ofDays(1))); // One clock alone is ignored.
            // The jump is not immediate, because the PD must first persist a new high-water mark.
            await().atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            physicalMillis(db.tso().next()) - physicalMillis(now)
                                    > ALMOST_A_DAY_MILLIS);
            long tomorrow = db.tso().next();
            pdClock.set(Duration.ofDays(-2));
            clocks.forEach(clock -> clock.set(Duration.ofDays(-2)));
            long later = db.tso().next();
            assertThat(later).isGreaterThan(tomorrow);
            cluster.restartPd();
            assertThat(db.tso().next()).isGreaterThan(later);
            pdClock.set(Duration.ZERO);
            clocks.forEach(clock -> clock.set(Duration.ZERO));
            assertThat(db.tso().next()).isGreaterThan(later);

            long version = 0;
            int leader = 0;
            for (Duration jump : jumps()) {
                version = casAndVerify(db, version);
                leader = ReplicaInspector.leader(cluster, db, KEY);
                clocks.get(leader).set(jump);
                version = casAndVerify(db, version);
            }
            clocks.get((leader + 1) % SERVERS).set(Duration.ofHours(-3));
            casAndVerify(db, version);
            clocks.forEach(clock -> clock.set(Duration.ZERO));
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    @Test
    void downtimeCountsForTtlsByTheClocksOfMostServers() throws IOException {
        FakeClock.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        FakeClock right = clock("right");
        FakeClock wrong = clock("wrong");
        List<NodeSpec> servers = new ArrayList<>();
        for (FakeClock clock : List.of(wrong, right, right)) {
            servers.add(
                    NodeSpec.local(directory.resolve("server-" + servers.size()))
                            .with(clock.environment()));
        }
        NodeSpec pd = NodeSpec.local(directory.resolve("pd")).with(right.environment());
        try (ReplicatedCluster cluster = new ReplicatedCluster(directory, pd, servers)) {
            FlareDb db = cluster.client(FlareProcess.DEADLINE);
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            Bytes overdue = Bytes.utf8("overdue");
            Bytes leased = Bytes.utf8("leased");
            db.cas().put(overdue, KEY, Expiry.after(Duration.ofMinutes(30)));
            db.cas().put(KEY, KEY, Expiry.after(Duration.ofHours(3)));
            db.cas()
                    .put(
                            leased,
                            KEY,
                            Expiry.lease(db.leases().grantUnmanaged(Duration.ofMinutes(30))));
            cluster.killAll();

            right.set(Duration.ofHours(1));
            wrong.set(Duration.ofDays(1));
            cluster.startAll();

            await().atMost(FlareProcess.DEADLINE).until(() -> db.cas().get(overdue).isEmpty());
            assertThat(db.cas().get(KEY).orElseThrow().ttl().orElseThrow())
                    .isBetween(Duration.ofMinutes(110), Duration.ofMinutes(121));
            assertThat(db.cas().get(leased)).isPresent();
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        }
    }

    private static List<Duration> jumps() {
        return Stream.of("PT1H", "-PT1H", "P30D", "-PT10S", "PT0S").map(Duration::parse).toList();
    }

    private FakeClock clock(String name) throws IOException {
        return FakeClock.create(Files.createDirectory(directory.resolve(name)));
    }

    private static long physicalMillis(long timestamp) {
        return timestamp >>> LOGICAL_BITS;
    }

    /** Performs a CAS, verifies it with a read, and returns the new version. */
    private static long casAndVerify(FlareDb db, long expectedVersion) {
        Bytes value = Bytes.utf8("after " + expectedVersion);
        CasResult.Swapped swapped = (CasResult.Swapped) db.cas().put(KEY, expectedVersion, value);
        assertThat(db.cas().get(KEY)).contains(new VersionedValue(swapped.version(), value));
        return swapped.version();
    }
}
