package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests that a cluster of nodes keeps three PD members. */
@Tag("full")
class PdMembershipIT {
    @TempDir Path directory;

    @Test
    void removedAndWipedNodesBecomeMembersAgainUnderNewIds() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            FlareDb db =
                    cluster.client(FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30)));
            long removed =
                    db.cluster().pdMembers().stream()
                            .filter(PdMemberInfo::leader)
                            .findFirst()
                            .orElseThrow()
                            .id();

            db.cluster().removePdMember(removed);
            awaitThreeMembersWithout(removed, cluster, db);

            Node lost = cluster.awaitPdLeader();
            long wiped = NodeCluster.clusterInfo(lost).orElseThrow().getResponder().getId();
            lost.kill();
            cluster.replace(lost);
            awaitThreeMembersWithout(wiped, cluster, db);
        }
    }

    static void awaitThreeMembersWithout(long memberId, NodeCluster cluster, FlareDb db) {
        await().atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(200))
                .untilAsserted(() ->
                        assertThat(db.cluster().pdMembers())
                                .as(cluster::toString)
                                .hasSize(3)
                                .allMatch(member ->
                                        member.state() == PdMemberInfo.State.UP
                                                && member.id() != memberId));
    }
}
