package io.flaredb.pd.rebuild;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.pd.driver.Requests;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.tso.TimestampLayout;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.User;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.recovery.StoreReport;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class RebuildPlanTest {
    private static final Region ALL = region(1, "", "", 1, 1, 2, 3);
    private static final PdCheckpoint THREE_STORES = checkpoint(4, 1, 2, 3);

    @Test
    void keepsTheNewestDescriptorTheSettingsAndTheLostStores() {
        Region newer = region(1, "", "", 2, 1, 2, 4); // No checkpoint knows store 4.

        RebuildPlan plan =
                plan(Set.of(3L, 4L), report(1, THREE_STORES, ALL), report(2, THREE_STORES, newer));

        ClusterState state = state(plan);
        assertThat(state.regions()).extracting(RegionRoute::getRegion).containsExactly(newer);
        assertThat(state.stores()).containsOnlyKeys(1L, 2L, 3L, 4L);
        assertThat(state.config().getPdMembers()).isEqualTo(5);
        assertThat(plan.summary().getRegionsWithoutMajority()).isZero();
    }

    @Test
    void keepsTheHighestClusterVersionThatAStoreHasLearned() {
        StoreReport behind =
                report(1, checkpoint(9, 1, 2, 3).toBuilder().setClusterVersion(1).build(), ALL);
        StoreReport upgraded = report(2, THREE_STORES.toBuilder().setClusterVersion(2).build());

        assertThat(state(plan(Set.of(3L), behind, upgraded)).clusterVersion()).isEqualTo(2);
        assertThat(state(plan(Set.of(2L, 3L), behind)).clusterVersion()).isEqualTo(1);
    }

    @Test
    void timestampsStartAboveEveryBoundEveryClockAndTheFloor() {
        long high = TimestampLayout.firstOf(1L << 42);
        StoreReport plain = report(1, THREE_STORES, ALL);
        StoreReport byBound = report(2, THREE_STORES.toBuilder().setTimestampBound(high).build());
        StoreReport byClock = report(2, THREE_STORES).toBuilder().setClockMs(1L << 42).build();

        assertThat(
                        List.of(
                                plan(Set.of(3L), plain, byBound),
                                plan(Set.of(3L), plain, byClock),
                                new RebuildPlan(List.of(plain), Set.of(2L, 3L), high)))
                .extracting(plan -> plan.checkpoint().getTimestampBound())
                .containsOnly(high + TimestampLayout.firstOf(3_600_000));
    }

    @Test
    void repeatedRebuildStartsAboveAnInterruptedOne() {
        RebuildPlan first = plan(Set.of(3L), report(1, THREE_STORES, ALL), report(2, THREE_STORES));

        RebuildPlan second =
                plan(Set.of(3L), report(1, THREE_STORES, ALL), report(2, first.checkpoint()));

        assertThat(second.memberId()).isGreaterThan(first.memberId());
        assertThat(second.checkpoint().getTimestampBound())
                .isGreaterThan(first.checkpoint().getTimestampBound());
        assertThat(state(second).nextPeerId()).isGreaterThan(state(first).nextPeerId());
        assertThat(state(second).nextStoreId()).isGreaterThan(state(first).nextStoreId());
    }

    @Test
    void keepsEarlierBansAndBansTheLostStores() {
        PdCheckpoint afterBan = checkpoint(5, 1, 2, 3).toBuilder().addLostStoreIds(4).build();

        RebuildPlan first = plan(Set.of(3L), report(1, afterBan, ALL), report(2, THREE_STORES));

        assertThat(state(first).recovery().lostStoreIds()).containsExactly(4L, 3L);
        StoreReport one = report(1, first.checkpoint(), ALL);
        StoreReport two = report(2, first.checkpoint());
        assertThat(state(plan(Set.of(), one, two)).recovery().lostStoreIds())
                .containsExactlyInAnyOrder(3L, 4L);
        assertThatThrownBy(() -> plan(Set.of(), one, two, report(3, THREE_STORES)))
                .hasMessageContaining("store 3 at host:3 was declared lost");
    }

    @Test
    void rejectsABannedStoreThatHasTheNewestCheckpoint() {
        PdCheckpoint afterBan = checkpoint(4, 1, 2).toBuilder().addLostStoreIds(3).build();
        StoreReport banned = report(3, checkpoint(9, 1, 2, 3), ALL);

        assertThatThrownBy(() -> plan(Set.of(2L), report(1, afterBan, ALL), banned))
                .hasMessageContaining("store 3 at host:3 was declared lost");
    }

    @Test
    void rejectsARolledBackStoreUnlessItAllowsDataLoss() {
        StoreReport witness =
                report(
                        1,
                        THREE_STORES.toBuilder()
                                .putLogPositions(
                                        2, LogPosition.newBuilder().setPosition(50).build())
                                .build(),
                        ALL);
        StoreReport rolledBack = report(2, THREE_STORES).toBuilder().setLogPosition(49).build();

        assertThatThrownBy(() -> plan(Set.of(3L), witness, rolledBack))
                .hasMessageContaining("store 2 at host:2 has lost acknowledged writes");
        assertThat(
                        List.of(
                                plan(
                                        Set.of(3L),
                                        witness,
                                        rolledBack.toBuilder().setLogPosition(50).build()),
                                plan(
                                        Set.of(3L),
                                        witness,
                                        rolledBack.toBuilder().setAllowDataLoss(true).build())))
                .extracting(plan -> plan.checkpoint().getLogPositionsOrThrow(2).getPosition())
                .containsExactly(50L, 49L);
    }

    @Test
    void storesWithoutACheckpointAreSufficient() {
        ClusterState state =
                state(plan(Set.of(2L, 3L), report(1, PdCheckpoint.getDefaultInstance(), ALL)));

        assertThat(state.config().getReplicas()).isEqualTo(3);
        assertThat(state.nextPeerId()).isGreaterThan(1_000_000);
    }

    @Test
    void keyRangesWithoutAReplicaBecomeUnavailableRegionsWithNewIds() {
        RebuildPlan plan = plan(Set.of(2L, 3L), report(1, THREE_STORES, region(2, "g", "p", 1, 1)));

        assertThat(state(plan).regions().stream().map(ClusterState::startOf))
                .containsExactly(Bytes.EMPTY, Bytes.utf8("g"), Bytes.utf8("p"));
        assertThat(state(plan).regionsOn(2))
                .extracting(Region::getId)
                .hasSize(2)
                .allMatch(id -> id > 1_000_000 && id < state(plan).nextPeerId());
        assertThat(plan.summary().getRegionsWithoutData()).isEqualTo(2);
    }

    @Test
    void rejectsIncompleteOrInconsistentInput() {
        StoreReport one = report(1, THREE_STORES, ALL);

        assertThatThrownBy(() -> plan(Set.of(2L), one))
                .hasMessageContaining("do not respond: 3 (host:3)");
        assertThatThrownBy(() -> plan(Set.of(1L, 2L, 3L), one))
                .hasMessageContaining("store 1 is running");
        assertThatThrownBy(() -> plan(Set.of(2L, 3L, 9L), one))
                .hasMessageContaining("knows store 9");
        assertThatThrownBy(() -> plan(Set.of(2L, 3L), one, one))
                .hasMessageContaining("store 1 runs at both");
        assertThatThrownBy(() ->
                        plan(
                                Set.of(3L),
                                one,
                                report(2, THREE_STORES).toBuilder().setClusterId(8).build()))
                .hasMessageContaining("belongs to cluster 8");
        assertThatThrownBy(() ->
                        plan(Set.of(3L), one, report(2, THREE_STORES, region(2, "g", "", 1, 2))))
                .hasMessageContaining("overlap");
        assertThatThrownBy(() ->
                        plan(Set.of(), report(1, checkpoint(5, 1), ALL), report(2, THREE_STORES)))
                .hasMessageContaining("store 2 at host:2 has been removed");
    }

    @Test
    void keepsTheNewestPolicyAndSupersedesChangesThatNoStoreHasReceived() {
        AccessPolicy newest =
                AccessPolicy.newBuilder()
                        .setRevision(6)
                        .addUsers(User.newBuilder().setName("alice"))
                        .build();
        RebuildPlan plan =
                plan(
                        Set.of(3L),
                        report(1, THREE_STORES, ALL).toBuilder()
                                .setPolicy(AccessPolicy.newBuilder().setRevision(5))
                                .build(),
                        report(2, THREE_STORES, ALL).toBuilder().setPolicy(newest).build());

        MetadataCodec.StateBuilder builder = new MetadataCodec.StateBuilder();
        plan.records(Map.of(), 0).forEach(builder::add);
        assertThat(builder.build().policy().policy().getUsersList())
                .isEqualTo(newest.getUsersList());
        assertThat(builder.build().policy().policy().getRevision()).isGreaterThan(1_000_000);
    }

    @Test
    void resolvesTheDescriptorsOfReplicasThatMissedASplitOrAMerge() {
        Region mergedAway = Requests.atVersion(3, region(3, "p", "", 1, 2));
        Region target = Requests.atVersion(4, region(2, "g", "", 1, 3));

        RebuildPlan plan =
                plan(
                        Set.of(),
                        report(1, THREE_STORES, ALL),
                        report(2, THREE_STORES, mergedAway),
                        report(3, THREE_STORES, target));

        assertThat(state(plan).regions())
                .extracting(RegionRoute::getRegion)
                .containsExactly(ALL.toBuilder().setEndKey(target.getStartKey()).build(), target);
    }

    private static RebuildPlan plan(Set<Long> lost, StoreReport... reports) {
        return new RebuildPlan(List.of(reports), lost, 0);
    }

    private static ClusterState state(RebuildPlan plan) {
        MetadataCodec.StateBuilder builder = new MetadataCodec.StateBuilder();
        plan.records(Map.of(), 0).forEach(builder::add);
        return builder.build();
    }

    private static StoreReport report(long storeId, PdCheckpoint checkpoint, Region... regions) {
        return StoreReport.newBuilder()
                .setClusterId(7)
                .setStore(store(storeId))
                .setCheckpoint(checkpoint)
                .addAllRegions(List.of(regions))
                .build();
    }

    private static Store store(long id) {
        return Store.newBuilder().setId(id).setAddress("host:" + id).build();
    }

    private static PdCheckpoint checkpoint(long nextStoreId, long... storeIds) {
        PdCheckpoint.Builder checkpoint =
                PdCheckpoint.newBuilder()
                        .setNextStoreId(nextStoreId)
                        .setConfig(ClusterConfig.newBuilder().setReplicas(3).setPdMembers(5));
        for (long id : storeIds) {
            checkpoint.addStoresBuilder().setStore(store(id));
        }
        return checkpoint.build();
    }

    private static Region region(
            long id, String start, String end, long confVersion, long... storeIds) {
        Region.Builder region =
                Region.newBuilder()
                        .setId(id)
                        .setStartKey(ByteString.copyFromUtf8(start))
                        .setEndKey(ByteString.copyFromUtf8(end))
                        .setEpoch(
                                RegionEpoch.newBuilder().setVersion(1).setConfVersion(confVersion));
        for (long storeId : storeIds) {
            region.addPeers(Peer.newBuilder().setId(10 * id + storeId).setStoreId(storeId));
        }
        return region.build();
    }
}
