package io.flaredb.pd.unsafe;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.region.ReplicaState;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Plans the recovery of one region in a cluster of five stores. Peer 10 + n is on store n. */
final class RecoveryPlannerTest {
    private static final RegionEpoch EPOCH =
            RegionEpoch.newBuilder().setConfVersion(4).setVersion(1).build();
    private static final Region REGION =
            Region.newBuilder().setId(1).setEpoch(EPOCH).addAllPeers(peers(1, 2, 3)).build();

    private final Map<Long, List<ReplicaState>> reports = new HashMap<>();
    private ClusterState state = cluster();

    private static ClusterState cluster() {
        ClusterState state =
                new MetadataCodec.StateBuilder()
                        .build()
                        .after(List.of(MetadataCodec.nextStoreId(6)));
        for (long id = 1; id <= 5; id++) {
            state =
                    state.after(
                            List.of(
                                    MetadataCodec.store(
                                            new StoreRecord(
                                                    id, new UUID(0, id), "127.0.0.1:" + id, 0))));
        }
        return state.after(
                List.of(
                        MetadataCodec.region(
                                RegionRoute.newBuilder().setRegion(REGION).setTerm(7).build())));
    }

    private static Peer peer(long store) {
        return Peer.newBuilder().setId(10 + store).setStoreId(store).build();
    }

    private static List<Peer> peers(long... stores) {
        return LongStream.of(stores).mapToObj(RecoveryPlannerTest::peer).toList();
    }

    private static ReplicaState.Builder replica(long store, long lastTerm, long lastIndex) {
        return ReplicaState.newBuilder()
                .setRegionId(1)
                .setPeer(peer(store))
                .setEpoch(EPOCH)
                .addAllVoters(peers(1, 2, 3))
                .setTerm(lastTerm)
                .setLastLogTerm(lastTerm)
                .setLastLogIndex(lastIndex);
    }

    private void report(ReplicaState.Builder replica) {
        reports.put(replica.getPeer().getStoreId(), List.of(replica.build()));
    }

    private RecoverRegionsResponse plan(Long... lost) {
        return new RecoveryPlanner(state, Set.of(lost), reports).plan().build();
    }

    @Test
    void leavesARegionWithAMajorityUnchanged() {
        report(replica(1, 7, 50));
        report(replica(2, 7, 49));
        assertThat(plan(3L).getRegionsList()).isEmpty();
        assertThat(plan(3L).getDegradedRegions()).isOne();
    }

    @Test
    void termOfALostRegionExceedsThatOfAnEarlierRecoveryAfterAPdRebuild() {
        reports.put(4L, List.of());
        long earlier = plan(1L, 2L, 3L).getRegions(0).getTerm();
        state =
                state.after(
                        List.of(
                                MetadataCodec.region(
                                        RegionRoute.newBuilder().setRegion(REGION).build())));
        for (int i = 0; i < 100; i++) { // a rebuild skips many more
            state = state.after(List.of(MetadataCodec.nextPeerId(state.nextPeerId() + 1)));
        }
        assertThat(plan(1L, 2L, 3L).getRegions(0).getTerm()).isGreaterThan(earlier);
    }

    @Test
    void keepsTheLogWithTheLatestTermRatherThanTheLongest() {
        report(replica(1, 6, 90).clearVoters().addAllVoters(peers(1, 2, 3, 4, 5)));
        report(replica(2, 9, 60).clearVoters().addAllVoters(peers(1, 2, 3, 4, 5)));
        RegionRecovery recovery = plan(3L, 4L, 5L).getRegions(0);
        assertThat(recovery.getSource()).isEqualTo(peer(2));
        assertThat(recovery.getTerm()).isGreaterThan(9);
        assertThat(recovery.getRegion().getEpoch().getConfVersion()).isGreaterThan(5);
    }

    @Test
    void recoversAJointConfigurationThatLacksOneOfItsMajorities() {
        report(
                replica(1, 7, 50)
                        .clearVoters()
                        .addAllVoters(peers(1, 2, 3, 4))
                        .addAllOldVoters(peers(1, 2, 3)));
        report(replica(2, 7, 49));
        assertThat(plan(3L, 4L).getRegions(0).getSource()).isEqualTo(peer(1));
    }

    @Test
    void countsTheVoteOfAPeerThatHasMissedTheChange() {
        report(replica(3, 7, 40));
        report(replica(4, 7, 50).clearVoters().addAllVoters(peers(1, 3, 4)));
        assertThat(plan(1L).getRegionsList()).isEmpty();
    }

    @Test
    void countsTheVoteOfAPeerThatAloneHasItsOwnRemoval() {
        report(replica(4, 7, 51));
        for (long store : List.of(1L, 2L)) {
            report(replica(store, 7, 50).addAllOldVoters(peers(1, 2, 3, 4)));
        }
        assertThat(plan(3L).getRegionsList()).isEmpty();
    }

    @Test
    void removedStoreCountsAsLostWithoutBeingNamed() {
        state = state.after(List.of(MetadataCodec.removedStore(3)));
        report(replica(1, 7, 50));
        assertThat(plan(2L).getRegions(0).getSource()).isEqualTo(peer(1));
    }

    @Test
    void rejectsAnUnresponsiveStoreThatIsNotListed() {
        report(replica(1, 7, 50));
        assertThatThrownBy(() -> plan(3L))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class)
                .hasMessageContaining("store 2 has a replica of region 1 and does not respond");
    }

    @Test
    void rejectsALostStoreThatStillLeadsASurvivor() {
        report(replica(1, 7, 50).setLeader(peer(2)));
        assertThatThrownBy(() -> plan(2L, 3L))
                .hasMessageContaining("still has a leader on store 2");
    }

    @Test
    void neverKeepsAnIncompleteSnapshot() {
        report(replica(1, 7, 50).setInstalling(true));
        reports.put(4L, List.of());
        RegionRecovery recovery = plan(2L, 3L).getRegions(0);
        assertThat(recovery.hasSource()).isFalse();
        assertThat(recovery.getRegion().getPeers(0).getStoreId()).isEqualTo(4);
    }

    @Test
    void keepsAConfirmedPlanUntilItsStoreIsLost() {
        report(replica(1, 7, 50));
        RegionRecovery confirmed =
                plan(2L, 3L).getRegions(0).toBuilder().setVersionBase(99).build();
        state = state.after(List.of(MetadataCodec.recovery(confirmed)));
        reports.clear();
        reports.put(4L, List.of());
        assertThat(plan(2L, 3L).getRegionsList()).containsExactly(confirmed);

        RegionRecovery replanned = plan(1L, 2L, 3L).getRegions(0);
        assertThat(replanned.getRegion().getPeers(0).getStoreId()).isEqualTo(4);
        assertThat(replanned.getRegion().getEpoch().getConfVersion())
                .isGreaterThan(confirmed.getRegion().getEpoch().getConfVersion());
    }

    private static Region rightHalf() {
        return REGION.toBuilder().setId(2).setStartKey(ByteString.copyFromUtf8("m")).build();
    }

    @Test
    void childWithoutAReplicaGetsItsKeysFromAParentThatMissedTheSplit() {
        state =
                state.after(
                                List.of(
                                        MetadataCodec.region(
                                                RegionRoute.newBuilder()
                                                        .setRegion(
                                                                REGION.toBuilder()
                                                                        .setEndKey(
                                                                                rightHalf()
                                                                                        .getStartKey()))
                                                        .build())))
                        .after(
                                List.of(
                                        MetadataCodec.region(
                                                RegionRoute.newBuilder()
                                                        .setRegion(rightHalf())
                                                        .build())));
        report(replica(1, 7, 50));
        assertThat(plan(2L, 3L).getRegions(1).getParentRegionId()).isOne();
        assertThat(plan(2L, 3L).getRegions(1).getSource()).isEqualTo(peer(1));

        report(replica(1, 7, 50).setEndKey(rightHalf().getStartKey()).setMergeSource(rightHalf()));
        assertThat(plan(2L, 3L).getRegions(0).getCommitMerge()).isFalse();

        report(replica(1, 7, 50).setEndKey(rightHalf().getStartKey()));
        assertThat(plan(2L, 3L).getRegions(1).hasSource()).isFalse();
    }

    @Test
    void commitsAMergeWhoseSourceHasNoRouteAnyLonger() {
        report(replica(1, 7, 50).setMergeSource(rightHalf()));
        assertThat(plan(2L, 3L).getRegions(0).getCommitMerge()).isTrue();
    }
}
