package io.flaredb.it.released;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.torture.CheckedLoad;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.KeyPool;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.testlog.PortAllocator;
import io.flaredb.testlog.TestSeed;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Follows the upgrade guide from the {@link PreviousRelease}, on three nodes under load. */
@Isolated("other tests would lengthen the gaps that it prints")
@Tag("full")
class RollingUpgradeIT {
    private static final int NODES = 3;

    /** They would undo the placement that {@link #exercise} chooses. */
    private static final List<String> SCHEDULERS = List.of("repair", "balance-leaders");

    /** Lies between the bank's accounts and the locks of a region. */
    private static final Bytes SPLIT_KEY = Bytes.utf8(KeyPool.keyOf(1, "d"));

    private final Path current = Installation.root();
    private final ProblemLog problems = new ProblemLog();
    private final List<AutoCloseable> resources = new ArrayList<>();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS) // keeps the logs of the nodes
    Path directory;

    private Path previous;
    private NodeCluster cluster;
    private FlareDb db;
    private Cluster admin;
    private CheckedLoad load;
    private SteppedEtcdWrites steppedWrites;
    private WriteGapMeter gaps;

    @BeforeEach
    void startThePreviousReleaseUnderLoad() throws IOException {
        previous = PreviousRelease.build();
        List<String> etcdPorts = Stream.generate(PortAllocator::address).limit(NODES).toList();
        List<String> largePorts = Stream.generate(PortAllocator::address).limit(NODES).toList();
        List<NodeSpec> specs = new ArrayList<>();
        for (int i = 0; i < NODES; i++) {
            String keySpaces = etcdPorts.get(i) + ",large=" + largePorts.get(i);
            specs.add(
                    NodeSpec.local(directory.resolve("node-" + i))
                            .with(Map.of("FLAREDB_ETCD_ADDR", keySpaces)));
        }
        cluster = closeLater(new NodeCluster(directory, specs));
        cluster.nodes().forEach(node -> node.install(previous));
        cluster.init("--initial-regions=" + String.join(",", KeyPool.splits(CheckedLoad.REGIONS)));
        db = cluster.client(FlareProcess.CLIENT_OPTIONS);
        admin = db.cluster();
        awaitHealthy();

        List<ManagedChannel> nodes = connect(specs.stream().map(NodeSpec::address).toList());
        load =
                closeLater(
                        new CheckedLoad(
                                cluster,
                                nodes,
                                connect(etcdPorts),
                                TestSeed.get(),
                                problems,
                                directory));
        steppedWrites = new SteppedEtcdWrites(connect(largePorts));
        List<Bytes> keys =
                IntStream.range(0, CheckedLoad.REGIONS)
                        .mapToObj(region -> Bytes.utf8(KeyPool.keyOf(region, "gap")))
                        .toList();
        gaps = closeLater(new WriteGapMeter(db, keys, problems));
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable resource : resources.reversed()) {
            resource.close();
        }
    }

    @Test
    void upgradeAndRollbackKeepEveryGuaranteeWhileTheClusterServes() throws Exception {
        Node first = cluster.node(0);
        Node second = cluster.node(1);
        Node third = cluster.node(2);
        int previousVersion = admin.stores().getFirst().version().maxClusterVersion();

        LeaseId revoked = db.leases().grantUnmanaged(Duration.ofHours(1));
        Lease expiring = db.leases().grant(Duration.ofSeconds(30));
        List<Bytes> revokedKeys = new ArrayList<>(attachInEachRegion("old", revoked));
        List<Bytes> expiringKeys = attachInEachRegion("expiring", expiring.id());

        upgrade(first);
        exercise(first, second);
        revokedKeys.addAll(attachInEachRegion("mixed", revoked));
        awaitDeletion(
                attachInEachRegion("brief", db.leases().grantUnmanaged(Duration.ofSeconds(10))));
        upgrade(second);
        exercise(third, second);
        assertThat(admin.settings().clusterVersion()).isEqualTo(previousVersion);

        admin.compactStore(second.storeId()); // this release has then written all its SST files
        restart("rollback after SIGTERM", second, RollingUpgradeIT::terminate, previous);
        restart("rollback after a kill", first, Node::kill, previous);
        assertThat(admin.settings().clusterVersion()).isEqualTo(previousVersion);

        NodeCluster.makeLeader(db, first);
        revokedKeys.addAll(attachInEachRegion("rolled-back", revoked));

        cluster.nodes().forEach(this::upgrade);
        eventually("the latest cluster version")
                .until(() -> admin.settings().clusterVersion() == ClusterVersion.LATEST);
        steppedWrites.runDuring(load::awaitProgress);
        NodeCluster.makeLeader(db, first);
        assertThat(db.leases().inspect(revoked).orElseThrow().keys())
                .containsExactlyInAnyOrderElementsOf(revokedKeys);
        db.leases().revoke(revoked);
        assertThat(revokedKeys).allMatch(key -> db.cas().get(key).isEmpty());
        assertThat(expiringKeys).allMatch(key -> db.cas().get(key).isPresent());
        expiring.abandon();
        awaitDeletion(expiringKeys);

        print("checked " + load.stopAndCheck());
        assertThat(problems.all()).isEmpty();
        ReplicaInspector.awaitConsistent(directory, db, NODES);
        List<String> put = Installation.flaredb(previous, "cas", "put", "k", "v", "--expect=0");
        ProcessResult earlierCli =
                FlareProcess.start(put, Map.of("FLAREDB_ENDPOINTS", cluster.endpoints()))
                        .awaitExit();
        assertThat(earlierCli.exitCode()).as("%s", earlierCli).isZero();
    }

    private List<Bytes> attachInEachRegion(String name, LeaseId lease) {
        List<Bytes> keys =
                IntStream.range(0, CheckedLoad.REGIONS)
                        .mapToObj(region -> Bytes.utf8(KeyPool.keyOf(region, "gap-" + name)))
                        .toList();
        keys.forEach(key -> db.cas().put(key, key, Expiry.lease(lease)));
        return keys;
    }

    private void awaitDeletion(List<Bytes> keys) {
        eventually("the deletion of the keys of an expired lease")
                .until(() -> keys.stream().allMatch(key -> db.cas().get(key).isEmpty()));
    }

    private void upgrade(Node node) {
        restart("upgrade", node, RollingUpgradeIT::terminate, current);
    }

    /** Restarts a node with a release, after it has been the leader of the PD and every region. */
    private void restart(String step, Node node, Consumer<Node> stop, Path release) {
        awaitHealthy();
        NodeCluster.makeLeader(db, node);
        load.awaitProgress();
        Runnable restart =
                () -> {
                    stop.accept(node);
                    node.install(release);
                    cluster.start(node);
                    awaitHealthy();
                };
        Duration gap = gaps.measure(() -> steppedWrites.runDuring(restart));
        print("%s, %s: longest gap between writes %d ms".formatted(step, node, gap.toMillis()));
        ReplicaInspector.awaitConsistent(directory, db, NODES);
        assertThat(problems.all()).isEmpty();
    }

    private static void terminate(Node node) {
        ProcessResult stopped = node.stop();
        assertThat(stopped.exitCode()).as("%s", stopped).isZero();
    }

    /**
     * Makes a node lead the PD and every region through a split, a merge and the transfer of each
     * region's snapshot to a node of the other release.
     */
    private void exercise(Node leader, Node receiver) {
        SCHEDULERS.forEach(admin::pauseScheduler);
        NodeCluster.makeLeader(db, leader);
        long left = ReplicaInspector.regionOf(db, SPLIT_KEY).id();
        long right = admin.splitRegion(SPLIT_KEY);
        NodeCluster.makeLeader(db, leader);
        steppedWrites.runDuring(load::awaitProgress);
        ReplicaInspector.awaitConsistent(directory, db, NODES);
        admin.mergeRegions(left, right);
        for (RegionInfo region : admin.regions()) {
            sendSnapshot(region.id(), leader, receiver);
        }
        load.awaitProgress();
        ReplicaInspector.awaitConsistent(directory, db, NODES);
        SCHEDULERS.forEach(admin::resumeScheduler);
    }

    /** Starts over if an election has made another node the sender. */
    private void sendSnapshot(long region, Node sender, Node receiver) {
        String installed =
                "region %d: snapshot installed from store %d ".formatted(region, sender.storeId());
        int logStart = receiver.stderr().length();
        eventually(receiver + " to log " + installed)
                .until(() -> {
                    admin.transferLeader(region, sender.storeId());
                    admin.forceRemovePeer(region, receiver.storeId());
                    admin.addPeer(region, receiver.storeId());
                    return receiver.stderr().indexOf(installed, logStart) >= 0;
                });
    }

    private void awaitHealthy() {
        eventually("a healthy cluster")
                .untilAsserted(() -> {
                    ClusterHealth health = admin.health();
                    assertThat(health.problems()).isEmpty();
                    assertThat(health.warnings()).isEmpty();
                    assertThat(admin.pdMembers()).hasSize(NODES);
                });
    }

    private static ConditionFactory eventually(String description) {
        return await(description)
                .atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(FlareDbException.class);
    }

    private List<ManagedChannel> connect(List<String> addresses) {
        List<ManagedChannel> channels = new ArrayList<>();
        for (String address : addresses) {
            ManagedChannel channel =
                    Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
            resources.add(channel::shutdownNow);
            channels.add(channel);
        }
        return channels;
    }

    private <T extends AutoCloseable> T closeLater(T resource) {
        resources.add(resource);
        return resource;
    }

    @SuppressWarnings("SystemOut") // the measurements are a result of the test
    private static void print(String line) {
        System.out.println("rolling upgrade: " + line);
    }
}
