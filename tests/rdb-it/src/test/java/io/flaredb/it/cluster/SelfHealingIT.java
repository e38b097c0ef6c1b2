package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.proto.pd.PdMember;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a cluster of nodes repairs, balances and drains itself while clients write. */
@Tag("full")
class SelfHealingIT {
    private static final FlareDbOptions CLIENT =
            FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30));

    @TempDir Path directory;

    @Test
    void lostNodeIsRepairedWithoutAnyCommand() throws Exception {
        try (NodeCluster cluster =
                new NodeCluster(directory, 3, "--max-store-down-time=8s")
                        .init("--initial-regions=g,p")) {
            FlareDb db = cluster.client(CLIENT);
            long spare = cluster.add().storeId();
            Load load = new Load(db, 1);
            try (load) {
                load.awaitWrites(200);
                Node lost = cluster.awaitPdLeader();
                long member = NodeCluster.clusterInfo(lost).orElseThrow().getResponder().getId();
                lost.kill();

                awaitRegions(
                        cluster,
                        db,
                        regions ->
                                replicasOn(regions, lost.storeId()) == 0
                                        && replicasOn(regions, spare) == 3);

                assertThat(db.cluster().stores())
                        .filteredOn(store -> store.id() == lost.storeId())
                        .extracting(StoreInfo::state)
                        .containsExactly(StoreInfo.State.DOWN);
                PdMembershipIT.awaitThreeMembersWithout(member, cluster, db);
                checkData(cluster, db, load);
            }
        }
    }

    @Test
    void newNodeFillsUpAndAnotherIsDecommissioned() throws Exception {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init("--initial-regions=g,m,t")) {
            FlareDb db = cluster.client(CLIENT);
            Node leaving = cluster.awaitPdLeader();
            String leavingId = Long.toUnsignedString(leaving.storeId());
            ProcessResult tooFew = cluster.cli().run("store", "decommission", leavingId);
            assertThat(tooFew.exitCode()).isNotZero();
            assertThat(tooFew.stderr()).contains("add a store first");
            Load load = new Load(db, 2);
            try (load) {
                load.awaitWrites(200);
                long added = cluster.add().storeId();
                awaitRegions(
                        cluster,
                        db,
                        regions ->
                                replicasOn(regions, added) == 3
                                        && regions.stream()
                                                .allMatch(
                                                        region -> region.peerStoreIds().size() == 3)
                                        && regions.stream()
                                                .anyMatch(region ->
                                                        region.leaderStoreId().orElse(0) == added));

                ProcessResult drained = cluster.cli().run("store", "decommission", leavingId);

                assertThat(drained.exitCode()).as(drained + " in " + cluster).isZero();
                assertThat(drained.stderr()).contains("#] 3/3 replicas moved");
                assertThat(replicasOn(db.cluster().regions(), leaving.storeId())).isZero();
                assertThat(
                                NodeCluster.clusterInfo(cluster.awaitPdLeader())
                                        .orElseThrow()
                                        .getMembersList())
                        .extracting(PdMember::getAddress)
                        .hasSize(3)
                        .doesNotContain(leaving.spec().address());
                leaving.stop();
                checkData(cluster, db, load);
            }
        }
    }

    private static void awaitRegions(
            NodeCluster cluster, FlareDb db, Predicate<List<RegionInfo>> condition) {
        await().atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(200))
                .untilAsserted(() ->
                        assertThat(db.cluster().regions())
                                .as(cluster::toString)
                                .matches(regions -> condition.test(List.copyOf(regions))));
    }

    private static long replicasOn(List<RegionInfo> regions, long storeId) {
        return regions.stream().filter(region -> region.peerStoreIds().contains(storeId)).count();
    }

    private static void checkData(NodeCluster cluster, FlareDb db, Load load) throws Exception {
        load.awaitWrites(200);
        ReplicaInspector.awaitConsistent(cluster, db, 3);
        load.pause();
        load.check(false);
        assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
        assertThat(load.report().failedOperations())
                .as(load.report().firstFailures() + " in " + cluster)
                .isZero();
    }
}
