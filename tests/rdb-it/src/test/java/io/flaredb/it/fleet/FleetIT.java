package io.flaredb.it.fleet;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.google.common.base.Stopwatch;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.testlog.PortAllocator;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Connects many clients, each with a lease and a watch. It prints times and memory, but does not
 * assert on them. {@code docs/reference/capacity.md} has the command for a large run.
 */
@Isolated("CPU starvation would make leases expire")
@Tag("full")
@EnabledOnOs(OS.LINUX)
class FleetIT {
    private static final int CLIENTS = Integer.getInteger("flaredb.it.clients", 50);
    private static final Duration TTL =
            Duration.ofSeconds(Integer.getInteger("flaredb.it.ttlSeconds", 20));
    private static final int MAX_LEASES_PER_REGION = 200_000;

    @Test
    void grpcClientsSurviveTheLossOfTheLeader(@TempDir Path directory) throws IOException {
        killLeaderOf(Fleet.Kind.GRPC, directory);
    }

    @Test
    void javaClientsSurviveTheLossOfTheLeader(@TempDir Path directory) throws IOException {
        killLeaderOf(Fleet.Kind.JAVA, directory);
    }

    private static void killLeaderOf(Fleet.Kind kind, Path directory) throws IOException {
        try (NodeCluster cluster =
                        new NodeCluster(directory, nodesWithDefaultHeap(directory)).init();
                Fleet fleet = new Fleet()) {
            FlareDb admin =
                    cluster.client(FlareDbOptions.defaults().withTimeout(FlareProcess.DEADLINE));
            Map<Node, NodeUsage> idle = new HashMap<>();
            for (Node node : cluster.nodes()) {
                idle.put(node, NodeUsage.of(node));
            }
            NodeCluster.makeLeader(admin, leader(cluster, admin)); // of the PD too
            Stopwatch stopwatch = Stopwatch.createStarted();
            fleet.start(kind, CLIENTS, cluster.endpoints(), TTL);
            log("%d %s clients connected in %s".formatted(CLIENTS, kind, stopwatch));

            Node victim = leader(cluster, admin);
            log("the victim also leads the PD: " + (victim == cluster.awaitPdLeader()));
            stopwatch.reset().start();
            victim.kill();
            admin.cas().put(FleetMember.KEY, Bytes.utf8("new"));
            log("a put succeeded %s after the kill".formatted(stopwatch));
            fleet.awaitEvent();
            log("every watch had its event %s after the kill".formatted(stopwatch));

            Duration cpuBefore = cpuTime(cluster);
            stopwatch.reset().start();
            awaitExpiry(admin, admin.leases().grantUnmanaged(TTL));
            log(
                    "the nodes then used %d%% of a core"
                            .formatted(
                                    cpuTime(cluster)
                                            .minus(cpuBefore)
                                            .multipliedBy(100)
                                            .dividedBy(stopwatch.elapsed())));
            fleet.assertNoFailures();
            assertThat(countLeases(admin)).isEqualTo(CLIENTS);

            // The leader is last, because its pause can cause an election.
            Node leader = leader(cluster, admin);
            for (Node node : cluster.nodes()) {
                if (node != victim && node != leader) {
                    log(
                            "follower: "
                                    + NodeUsage.of(node)
                                            .describeGrowthSince(
                                                    Objects.requireNonNull(idle.get(node))));
                }
            }
            log(
                    "leader: "
                            + NodeUsage.of(leader)
                                    .describeGrowthSince(Objects.requireNonNull(idle.get(leader))));
        }
    }

    @Test
    void rejectsClientsBeyondTheLimitsAndKeepsServingTheOthers(@TempDir Path directory) {
        int clients = 20;
        int maxConnections = 30;
        List<ManagedChannel> excess = new ArrayList<>();
        try (NodeCluster cluster =
                        new NodeCluster(
                                        directory,
                                        1,
                                        "--max-watches=" + clients,
                                        "--max-connections=" + maxConnections)
                                .init("--replicas=1");
                Fleet fleet = new Fleet()) {
            FlareDb admin =
                    cluster.client(FlareDbOptions.defaults().withTimeout(FlareProcess.DEADLINE));
            assertThat(admin.cas().get(FleetMember.KEY)).isEmpty(); // connects for the later put
            FlareDb partlyConnected = cluster.client();
            partlyConnected.cluster().regions(); // connects only to the PD
            fleet.start(Fleet.Kind.GRPC, clients, cluster.endpoints(), TTL);

            LeaseId last = grantLeases(admin, MAX_LEASES_PER_REGION - clients);
            assertThatThrownBy(() -> admin.leases().grant(TTL))
                    .isInstanceOf(RequestRejectedException.class)
                    .hasMessageContainingAll("leases", "maximum");
            admin.leases().revoke(last);
            LeaseId unrenewed = admin.leases().grantUnmanaged(TTL);

            assertThatThrownBy(() -> admin.watches().watch(FleetMember.KEY, _ -> {}))
                    .isInstanceOf(RequestRejectedException.class)
                    .hasMessageContaining("too many watches");
            List<String> rejections = new ArrayList<>();
            for (int i = 0; i < maxConnections; i++) {
                excess.add(GrpcFleetClient.connect(cluster.endpoints()));
                rejections.add(
                        catchThrowable(() ->
                                        FlareWatchGrpc.newBlockingStub(excess.getLast())
                                                .watch(WatchRequest.getDefaultInstance())
                                                .next())
                                .getMessage());
            }
            assertThat(rejections.getFirst()).startsWith("FAILED_PRECONDITION: too many watches");
            assertThat(rejections.getLast()).startsWith("RESOURCE_EXHAUSTED: too many connections");
            assertThatThrownBy(() -> partlyConnected.raw().put(FleetMember.KEY, Bytes.EMPTY))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageContaining("too many connections");
            assertThatThrownBy(() -> cluster.client().cas().get(FleetMember.KEY))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageContaining("too many connections");

            admin.cas().put(FleetMember.KEY, Bytes.utf8("new"));
            fleet.awaitEvent();
            awaitExpiry(admin, unrenewed);
            fleet.assertNoFailures();
            assertThat(countLeases(admin)).isEqualTo(MAX_LEASES_PER_REGION - 1);
        } finally {
            excess.forEach(ManagedChannel::shutdownNow);
        }
    }

    static List<NodeSpec> nodesWithDefaultHeap(Path directory) {
        return IntStream.range(0, 3)
                .mapToObj(i ->
                        new NodeSpec(
                                directory.resolve("node-" + i),
                                PortAllocator.address(),
                                List.of(),
                                Map.of()))
                .toList();
    }

    private static Node leader(NodeCluster cluster, FlareDb admin) {
        return cluster.nodeOfStore(
                await("a leader")
                        .atMost(FlareProcess.DEADLINE)
                        .until(
                                () -> admin.cluster().regions().getFirst().leaderStoreId(),
                                id -> id.isPresent())
                        .orElseThrow());
    }

    /**
     * Any older lease with the same TTL that exists afterwards has been renewed in the meantime.
     */
    static void awaitExpiry(FlareDb admin, LeaseId lease) {
        await("the expiry of a lease")
                .atMost(FlareProcess.DEADLINE.plus(TTL))
                .until(() -> admin.leases().inspect(lease).isEmpty());
    }

    /** Grants leases that outlast the test, and returns the last one. */
    private static LeaseId grantLeases(FlareDb admin, int count) {
        Deque<CompletableFuture<LeaseId>> inFlight = new ArrayDeque<>();
        for (int i = 0; i < count; i++) {
            inFlight.add(admin.leases().async().grantUnmanaged(Duration.ofDays(1)));
            if (inFlight.size() > 1_000) {
                inFlight.remove().join();
            }
        }
        inFlight.forEach(CompletableFuture::join);
        return inFlight.getLast().join();
    }

    private static int countLeases(FlareDb admin) {
        int count = 0;
        List<LeaseSummary> page = admin.leases().list(null, null, 10_000);
        while (!page.isEmpty()) {
            count += page.size();
            page = admin.leases().list(null, page.getLast().id(), 10_000);
        }
        return count;
    }

    private static Duration cpuTime(NodeCluster cluster) {
        return cluster.nodes().stream()
                .filter(Node::isRunning)
                .map(node -> node.handle().info().totalCpuDuration().orElseThrow())
                .reduce(Duration.ZERO, Duration::plus);
    }

    @SuppressWarnings("SystemOut") // the measurements
    static void log(String line) {
        System.out.println("fleet: " + line);
    }
}
