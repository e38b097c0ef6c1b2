package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The network fault scenarios that {@link NetworkPartitionIT} runs in a separate JVM with a private
 * network namespace.
 */
final class NetworkScenarios {
    private static final int SERVERS = 3;
    private static final int PD = SERVERS;
    private static final String PORT = ":20160";
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(10);
    private static final Bytes KEY = Bytes.utf8("k");

    private final VirtualNetwork network;
    private final ReplicatedCluster cluster;
    private final FlareDb db;

    private NetworkScenarios(VirtualNetwork network, ReplicatedCluster cluster) {
        this.network = network;
        this.cluster = cluster;
        this.db = cluster.client(OPERATION_TIMEOUT);
    }

    /**
     * Runs all scenarios against one cluster and throws if any of them fails.
     *
     * @param args the directory in which the data directories are created
     */
    public static void main(String[] args) {
        Path directory = Path.of(args[0]);
        log("begin");
        try (VirtualNetwork network = VirtualNetwork.create(SERVERS + 1)) {
            List<NodeSpec> servers = new ArrayList<>();
            for (int i = 0; i < SERVERS; i++) {
                servers.add(spec(network, i, directory.resolve("server-" + i)));
            }
            NodeSpec pd = spec(network, PD, directory.resolve("pd"));
            try (ReplicatedCluster cluster = new ReplicatedCluster(directory, pd, servers)) {
                NetworkScenarios scenarios = new NetworkScenarios(network, cluster);
                log("isolated leader");
                scenarios.isolatedLeader();
                log("asymmetric partition");
                scenarios.asymmetricPartition();
                log("isolated PD");
                scenarios.isolatedPd();
                log("packet loss");
                scenarios.packetLoss();
                ReplicaInspector.awaitConsistent(cluster, scenarios.db, SERVERS);
            }
        }
        assertThat(FlareProcess.start(List.of("ip", "-o", "link"), Map.of()).awaitExit().stdout())
                .doesNotContain("flare");
        try (VirtualNetwork recreated = VirtualNetwork.create(1)) {
            assertThat(recreated.droppedPackets(VirtualNetwork.CLIENT)).isZero();
        }
        log("end");
        // The client's threads would otherwise keep the JVM alive.
        System.exit(0);
    }

    @SuppressWarnings("SystemOut") // progress output
    private static void log(String step) {
        System.out.println(Instant.now() + " " + step);
    }

    private static NodeSpec spec(VirtualNetwork network, int node, Path data) {
        return NodeSpec.at(data, network.host(node) + PORT, network.commandPrefix(node));
    }

    private void isolatedLeader() {
        put("before");
        int leader = ReplicaInspector.leader(cluster, db, KEY);

        network.isolate(leader);

        put("after failover");
        awaitDropped(leader);
        awaitDropped((leader + 1) % SERVERS);
        await().atMost(FlareProcess.DEADLINE) // the PD is updated by the next heartbeat
                .until(() -> ReplicaInspector.leader(cluster, db, KEY) != leader);
        heal();
    }

    /** Drops the leader's messages to one follower, whose own messages still reach all nodes. */
    private void asymmetricPartition() {
        int leader = ReplicaInspector.leader(cluster, db, KEY);
        int follower = (leader + 1) % SERVERS;

        network.block(leader, follower);

        put("during asymmetric partition");
        awaitDropped(follower);
        assertThat(network.droppedPackets(leader)).isZero();
        heal();
    }

    private void isolatedPd() {
        put("fills the region cache");

        network.partition(Set.of(PD), Set.of(0, 1, 2, VirtualNetwork.CLIENT));

        put("without PD");
        FlareDb shortTimeoutClient = cluster.client(Duration.ofSeconds(1));
        assertThatThrownBy(() -> shortTimeoutClient.tso().next())
                .isInstanceOf(UnavailableException.class);
        awaitDropped(PD);
        heal();
        await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(UnavailableException.class)
                .until(() -> db.tso().next() > 0);
    }

    private void packetLoss() {
        for (int node = 0; node < SERVERS; node++) {
            network.setPacketLoss(node, 30);
        }

        put("during packet loss");
        awaitDropped(0);
        heal();
    }

    private void put(String value) {
        Bytes bytes = Bytes.utf8(value);
        await("put of \"" + value + "\" in " + cluster)
                .atMost(FlareProcess.DEADLINE)
                .ignoreExceptions() // retry if unavailable or the outcome is unknown
                .until(() -> {
                    db.raw().put(KEY, bytes);
                    return true;
                });
        assertThat(db.raw().get(KEY)).contains(bytes);
    }

    private void awaitDropped(int node) {
        await("dropped packets at node " + node)
                .atMost(FlareProcess.DEADLINE)
                .until(() -> network.droppedPackets(node) > 0);
    }

    private void heal() {
        network.heal();
        log("healed");
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
    }
}
