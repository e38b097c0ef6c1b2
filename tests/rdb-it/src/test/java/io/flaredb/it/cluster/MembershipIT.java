package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests adding one server and removing another while clients write. */
@Tag("full")
class MembershipIT {
    private static final int SERVERS = 3;
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(20);

    @TempDir Path directory;

    @Test
    void replacesServerWithoutFailedOperations() throws Exception {
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, SERVERS, "--initial-regions=m")) {
            cluster.pauseSchedulers();
            FlareDb db = cluster.client(OPERATION_TIMEOUT);
            Load load = new Load(List.of(db, cluster.client(OPERATION_TIMEOUT)), 3);
            try (load) {
                load.awaitWrites(500);
                long joining = cluster.storeId(cluster.add());
                int leaving = ReplicaInspector.leader(cluster, db, Bytes.EMPTY);
                List<RegionInfo> regions = db.cluster().regions();
                assertThat(regions).hasSize(2);
                assertThatThrownBy(() ->
                                db.cluster()
                                        .removePeer(
                                                regions.getFirst().id(), cluster.storeId(leaving)))
                        .isInstanceOf(RequestRejectedException.class)
                        .hasMessageContaining("would have 2 of its 3 configured replicas");
                for (RegionInfo region : regions) {
                    db.cluster().addPeer(region.id(), joining);
                    load.awaitWrites(100);
                }
                ReplicaInspector.awaitConsistent(cluster, db, SERVERS + 1);
                for (RegionInfo region : regions) {
                    db.cluster().removePeer(region.id(), cluster.storeId(leaving));
                    load.awaitWrites(100);
                }
                ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
                await("region heartbeats to report the new peers to the PD")
                        .atMost(FlareProcess.DEADLINE)
                        .until(() ->
                                db.cluster().regions().stream()
                                        .map(RegionInfo::peerStoreIds)
                                        .allMatch(stores ->
                                                stores.contains(joining)
                                                        && !stores.contains(
                                                                cluster.storeId(leaving))));

                ProcessResult stopped = cluster.stop(leaving);
                assertThat(stopped.exitCode()).as(stopped.toString()).isZero();
                assertThat(stopped.stderr()).doesNotContain("calls that are still in flight");

                for (RegionInfo region : regions) { // the new server must be able to lead
                    db.cluster().transferLeader(region.id(), joining);
                }
                load.awaitWrites(500);
                load.pause();
                load.check(false);
                assertThat(load.report().failedOperations())
                        .as(load.report().firstFailures() + " in " + cluster)
                        .isZero();
                load.resume();
                ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
                String removedStoreId = Long.toUnsignedString(cluster.storeId(leaving));
                await("the PD to consider the stopped store down")
                        .atMost(FlareProcess.DEADLINE)
                        .until(() ->
                                cluster.cli().run("store", "remove", removedStoreId).exitCode()
                                        == 0);
                assertThat(db.cluster().stores()).hasSize(SERVERS);
            }
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
        }
    }
}
