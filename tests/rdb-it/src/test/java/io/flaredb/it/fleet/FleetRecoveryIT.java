package io.flaredb.it.fleet;

import static io.flaredb.it.fleet.FleetIT.log;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.base.Stopwatch;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Many clients with leases, watches and contended locks must not cause a second outage. */
@Isolated("CPU starvation would make leases expire")
@Tag("full")
@EnabledOnOs(OS.LINUX)
class FleetRecoveryIT {
    private static final int CLIENTS = Integer.getInteger("flaredb.it.clients", 1_000);
    private static final int CLIENTS_PER_LOCK = 50;
    private static final Duration TTL =
            Duration.ofSeconds(Integer.getInteger("flaredb.it.ttlSeconds", 30));
    private static final Duration OUTAGE_BEYOND_TTL = Duration.ofSeconds(5);
    private static final Duration HOLD_TIME = Duration.ofMillis(500);

    private static final Pattern ELECTION = Pattern.compile("is the leader of .* in term \\d+");

    private final AtomicLong retries = new AtomicLong();
    private final AtomicLong lostLeases = new AtomicLong();
    private final List<BusyClient> clients = new ArrayList<>();
    private final FlareDbOptions options =
            FlareDbOptions.defaults()
                    .withMetrics(
                            new ClientMetrics() {
                                @Override
                                public void requestRetried() {
                                    retries.incrementAndGet();
                                }

                                @Override
                                public void leaseLost() {
                                    lostLeases.incrementAndGet();
                                }
                            });
    private volatile boolean stopped;

    @Test
    void clientsReturnToNormalAfterAQuorumOutage(@TempDir Path directory) {
        try (NodeCluster cluster =
                new NodeCluster(directory, FleetIT.nodesWithDefaultHeap(directory)).init()) {
            try {

                run(cluster);
            } finally {
                stopped = true;
                try (var closers = Executors.newVirtualThreadPerTaskExecutor()) {
                    clients.forEach(client -> closers.execute(client.db::close));
                }
            }
        }
    }

    private void run(NodeCluster cluster) {
        FlareDb admin =
                cluster.client(FlareDbOptions.defaults().withTimeout(FlareProcess.DEADLINE));
        NodeCluster.makeLeader(admin, cluster.node(0));
        Stopwatch time = Stopwatch.createStarted();
        for (int i = 0; i < CLIENTS; i++) {
            clients.add(new BusyClient(cluster.client(options), i));
        }
        log("connected in " + time);
        clients.forEach(BusyClient::grant);
        awaitAll("a lease", time, BusyClient::hasLease);

        clients.forEach(BusyClient::contend);
        awaitAll("its turn at a lock", time, client -> client.hasLocked);

        cluster.node(0).kill();
        cluster.node(1).kill();
        awaitAll("lost its lease", time, client -> !client.hasLease());
        retries.set(0);
        await().during(OUTAGE_BEYOND_TTL)
                .atMost(FlareProcess.DEADLINE)
                .until(() -> clients.stream().noneMatch(BusyClient::hasLease));
        log(
                "%d retries/s late in the outage"
                        .formatted(retries.get() / OUTAGE_BEYOND_TTL.toSeconds()));

        clients.forEach(client -> client.hasLocked = false);

        time.reset().start();
        long earlierElections = countElections(cluster);
        cluster.startAll();
        admin.cas().put(FleetMember.KEY, Bytes.utf8("new"));
        log("a put succeeded %s after the restart".formatted(time));
        await("the elections of the region and the PD in the logs")
                .atMost(FlareProcess.DEADLINE)
                .until(() -> countElections(cluster) >= earlierElections + 2);
        long elections = countElections(cluster);
        awaitAll("a lease", time, BusyClient::hasLease);
        lostLeases.set(0);
        LeaseId unrenewed = admin.leases().grantUnmanaged(TTL);
        awaitAll("the event", time, client -> client.notified);
        awaitAll("its turn at a lock", time, client -> client.hasLocked);
        FleetIT.awaitExpiry(admin, unrenewed);

        long laterElections = countElections(cluster) - elections;
        log(
                "%d further elections, %d leases lost again"
                        .formatted(laterElections, lostLeases.get()));
        assertThat(laterElections).as("elections after the recovery of %s", cluster).isZero();
        assertThat(lostLeases).hasValue(0);
    }

    /** Counts the elections of the regions and of the PD. */
    private static long countElections(NodeCluster cluster) {
        long count =
                cluster.nodes().stream()
                        .flatMap(node -> ELECTION.matcher(node.stderr()).results())
                        .map(match -> match.group())
                        .distinct()
                        .count();
        assertThat(count).as("elections in the logs").isPositive();
        return count;
    }

    private void awaitAll(String goal, Stopwatch time, Predicate<BusyClient> condition) {
        await(goal)
                .atMost(FlareProcess.DEADLINE)
                .until(
                        () -> clients.stream().filter(condition.negate()).count(),
                        left -> left == 0);
        log("each of %d clients had %s after %s".formatted(CLIENTS, goal, time));
    }

    /** Replaces its lease and contends for its lock without any backoff of its own. */
    private final class BusyClient {
        final FlareDb db;

        final DistributedLock lock;
        volatile @Nullable Lease lease;
        volatile boolean notified;
        volatile boolean hasLocked;

        BusyClient(FlareDb db, int index) {
            this.db = db;

            this.lock = db.recipes().lock("locks/" + index / CLIENTS_PER_LOCK, TTL);
            await().atMost(FlareProcess.DEADLINE)
                    .pollInSameThread()
                    .pollDelay(Duration.ZERO)
                    .ignoreExceptionsInstanceOf(UnavailableException.class)
                    .untilAsserted(() -> db.watches().watch(FleetMember.KEY, _ -> notified = true));
        }

        boolean hasLease() {
            Lease current = lease;
            return current != null && current.isValid();
        }

        void grant() {
            if (stopped) {
                return;
            }
            var _ =
                    db.leases()
                            .async()
                            .grant(TTL)
                            .whenComplete((granted, error) -> {
                                if (error == null) {
                                    lease = granted;
                                    granted.onLost(this::grant);
                                } else {
                                    grant();
                                }
                            });
        }

        void contend() {
            if (stopped) {
                return;
            }
            var _ =
                    lock.async()
                            .acquire()
                            .thenComposeAsync(
                                    held -> {
                                        hasLocked = true;
                                        return held.closeAsync();
                                    },
                                    CompletableFuture.delayedExecutor(
                                            HOLD_TIME.toMillis(), TimeUnit.MILLISECONDS))
                            .whenComplete((_, _) -> contend());
        }
    }
}
