package io.flaredb.pd.driver;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.TestPdOptions;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.rpc.version.ClusterVersion;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class VersionUpgradeTest {
    private static final NodeVersion OLD = NodeVersion.newBuilder().setMaxClusterVersion(1).build();
    private static final NodeVersion NEW = ClusterVersion.LOCAL;

    @TempDir Path directory;

    private PdNode open(NodeVersion version) {
        return PdNode.openInProcess(
                directory, TestPdOptions.withVersion(PdOptions.defaults(), version), _ -> {});
    }

    private static RegisterStoreResponse register(PdNode pd, int store, NodeVersion version) {
        return pd.leader()
                .registry()
                .register(
                        Requests.register(new UUID(0, store), "host:" + store).toBuilder()
                                .setVersion(version)
                                .build());
    }

    @Test
    void versionRisesWithTheLastStoreAndThenRejectsOldStoresPermanently() {
        try (PdNode pd = open(OLD)) {
            register(pd, 1, OLD);
            register(pd, 2, OLD);
        }
        try (PdNode pd = open(NEW)) {
            assertThat(register(pd, 1, NEW).getClusterVersion()).isEqualTo(1);
            register(pd, 1, OLD); // A rollback is still possible.
            assertThat(register(pd, 2, NEW).getClusterVersion()).isEqualTo(1);
            assertThat(register(pd, 1, NEW).getClusterVersion()).isEqualTo(ClusterVersion.LATEST);
        }
        try (PdNode pd = open(NEW)) {
            assertThat(pd.leader().checkpoint().getClusterVersion())
                    .isEqualTo(ClusterVersion.LATEST);
            assertThat(pd.leader().registry().store(1).getVersion()).isEqualTo(NEW);
            for (int store : new int[] {1, 3}) {
                assertThatThrownBy(() -> register(pd, store, OLD))
                        .isInstanceOf(PlacementDriverException.FailedPrecondition.class)
                        .hasMessageContaining("supports only cluster version 1");
            }
        }
    }

    @Test
    void heartbeatSuppliesTheVersionThatTheLeaderHasNotStored() {
        try (PdNode pd = open(OLD)) {
            register(pd, 1, OLD);
        }
        try (PdNode pd = open(NEW)) {
            var heartbeat =
                    Requests.heartbeat(pd.clusterId(), 1).toBuilder().setVersion(NEW).build();
            pd.leader().storeHeartbeats().process(heartbeat);
            pd.leader().versionUpgrade().attempt(() -> Map.of(pd.memberId(), NEW));

            assertThat(pd.leader().storeHeartbeats().process(heartbeat).getClusterVersion())
                    .isEqualTo(ClusterVersion.LATEST);
        }
    }

    @Test
    void oldStoreThatRegistersWhileTheMembersAreProbedPreventsTheUpgrade() {
        open(OLD).close();
        try (PdNode pd = open(NEW)) {
            pd.leader()
                    .versionUpgrade()
                    .attempt(() -> {
                        register(pd, 1, OLD);
                        return Map.of(pd.memberId(), NEW);
                    });

            assertThat(pd.state().clusterVersion()).isEqualTo(1);
        }
    }

    @Test
    void storeThatIsDownKeepsItsRollbackPossibleIfTheReleasesServeTogether() {
        try (PdNode pd = openWithOldStore()) {
            new VersionUpgrade(pd.leaderTerm().metadata(), NEW, 1, _ -> true).attemptAsOnlyMember();

            assertThat(pd.state().clusterVersion()).isEqualTo(1);
        }
    }

    @Test
    void memberThatDoesNotRespondKeepsItsRollbackPossibleIfTheReleasesServeTogether() {
        open(OLD).close();
        try (PdNode pd = open(NEW)) {
            new VersionUpgrade(pd.leaderTerm().metadata(), NEW, 1, _ -> true).attempt(Map::of);

            assertThat(pd.state().clusterVersion()).isEqualTo(1);
        }
    }

    @Test
    void lostStoreDoesNotKeepTheClusterBelowTheOldestVersionAndIsStoppedIfItStillRuns() {
        try (PdNode pd = openWithOldStore()) {
            new VersionUpgrade(pd.leaderTerm().metadata(), NEW, ClusterVersion.OLDEST, _ -> true)
                    .attemptAsOnlyMember();

            assertThat(pd.state().clusterVersion()).isEqualTo(ClusterVersion.OLDEST);
            var heartbeat =
                    Requests.heartbeat(pd.clusterId(), 1).toBuilder().setVersion(OLD).build();
            assertThatThrownBy(() -> pd.leader().storeHeartbeats().process(heartbeat))
                    .isInstanceOf(PlacementDriverException.AddressTaken.class)
                    .hasMessageContaining("run a newer release");
        }
    }

    @Test
    void embeddedStoreDoesNotWaitForOtherStores() {
        try (PdNode pd = openWithOldStore()) {
            var embedded = Requests.register(new UUID(0, 2), "").toBuilder().setVersion(NEW);

            assertThat(pd.leader().registry().register(embedded.build()).getClusterVersion())
                    .isEqualTo(ClusterVersion.OLDEST);
        }
    }

    private PdNode openWithOldStore() {
        try (PdNode pd = open(OLD)) {
            register(pd, 1, OLD);
        }
        return open(NEW);
    }

    @Test
    void memberRejectsMetadataOfALaterVersion() {
        var later = MetadataCodec.clusterVersion(ClusterVersion.LATEST + 1);

        assertThatThrownBy(() -> new MetadataCodec.StateBuilder().add(later))
                .hasMessageContaining("run a newer release");
    }
}
