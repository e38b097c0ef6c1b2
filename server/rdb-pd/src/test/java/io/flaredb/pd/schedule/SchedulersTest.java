package io.flaredb.pd.schedule;

import static io.flaredb.pd.schedule.SchedulerKind.BALANCE_LEADERS;
import static io.flaredb.pd.schedule.SchedulerKind.BALANCE_REPLICAS;
import static io.flaredb.pd.schedule.SchedulerKind.REPAIR;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.pd.schedule.Step.AddReplica;
import io.flaredb.pd.schedule.Step.MoveReplica;
import io.flaredb.pd.schedule.Step.RemoveReplica;
import io.flaredb.pd.schedule.Step.TransferLeader;
import io.flaredb.proto.pd.StoreState;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Checks each scheduling rule on a small cluster. */
class SchedulersTest {
    private final List<RegionView> regions = new ArrayList<>();
    private List<StoreView> stores = List.of(up(1), up(2), up(3), up(4));
    private List<Step> inFlight = List.of();
    private Set<SchedulerKind> paused = Set.of();
    private StepLimits limits = StepLimits.DEFAULT;
    private boolean removeSurplus;

    @Test
    void replacesDownReplicaButNotDisconnectedOne() {
        addRegion(1, 2, 3);
        stores = List.of(up(1), up(2), stopped(3, StoreState.STORE_STATE_DISCONNECTED, 0), up(4));
        assertThat(plan()).isEmpty();

        stores = List.of(up(1), up(2), down(3), up(4));
        assertThat(plan()).containsExactly(new MoveReplica(REPAIR, 1, 3, 4));
    }

    @Test
    void keepsDownReplicaWhileNoStoreCanReplaceIt() {
        addRegion(1, 2, 3);
        var full =
                new StoreView(
                        4,
                        StoreState.STORE_STATE_UP,
                        "",
                        false,
                        false,
                        0,
                        false,
                        new DiskUsage(0, 0));
        stores = List.of(up(1), up(2), down(3), full, decommissioning(5), down(6));

        assertThat(plan()).isEmpty();
    }

    @Test
    void regionWithoutLeaderOrMajorityGetsNoStep() {
        stores = List.of(up(1), up(2), down(3), up(4));
        regions.add(
                new RegionView(
                        1, List.of(1L, 2L, 3L), 0, Set.of(), new RegionLoad(0, true, 0), false));
        regions.add(
                new RegionView(
                        2, List.of(1L, 2L, 3L), 1, Set.of(2L), new RegionLoad(0, true, 0), false));
        regions.add(
                new RegionView(
                        3, List.of(1L, 2L, 3L), 3, Set.of(), new RegionLoad(0, true, 0), false));

        assertThat(plan()).isEmpty();
    }

    @Test
    void replicaFollowsTheSuccessorOfItsStoreWithoutWaiting() {
        stores =
                List.of(
                        up(1),
                        up(2),
                        stopped(3, StoreState.STORE_STATE_DISCONNECTED, 5),
                        up(4),
                        up(5));
        addRegion(1, 2, 3);
        addRegion(1, 2, 3, 5);

        assertThat(plan())
                .containsExactly(new MoveReplica(REPAIR, 1, 3, 5), new RemoveReplica(REPAIR, 2, 3));
    }

    @Test
    void addsReplicaInUnusedZone() {
        stores = List.of(in(1, "a"), in(2, "b"), in(3, "a"), in(4, "c"));
        addRegion(1, 2);

        assertThat(plan()).containsExactly(new AddReplica(REPAIR, 1, 4));
    }

    @Test
    void movesFollowerOutOfSharedZone() {
        stores = List.of(in(1, "a"), in(2, "a"), in(3, "b"), in(4, "b"));
        addRegion(1, 2, 3);
        assertThat(plan()).isEmpty();

        stores = List.of(in(1, "a"), in(2, "a"), in(3, "b"), in(4, "c"));
        assertThat(plan()).containsExactly(new MoveReplica(REPAIR, 1, 2, 4));
    }

    @Test
    void decommissionTransfersLeadershipBeforeItMovesTheReplica() {
        stores = List.of(decommissioning(1), up(2), up(3), up(4));
        addRegion(1, 2, 3);
        addRegion(2, 1, 3);

        assertThat(plan())
                .containsExactly(
                        new TransferLeader(REPAIR, 1, 1, 3), new MoveReplica(REPAIR, 2, 1, 4));
    }

    @Test
    void keepsDecommissioningReplicaWhileAnotherIsUnresponsive() {
        stores = List.of(up(1), up(2), up(3), decommissioning(4));
        regions.add(
                new RegionView(
                        1,
                        List.of(1L, 2L, 3L, 4L),
                        1,
                        Set.of(3L),
                        new RegionLoad(0, true, 0),
                        false));

        assertThat(plan()).isEmpty();
    }

    @Test
    void removesHealthySurplusOnlyOnRequest() {
        stores = List.of(in(1, "a"), in(2, "a"), in(3, "b"), in(4, "c"));
        addRegion(1, 2, 3, 4);
        assertThat(plan()).isEmpty();

        removeSurplus = true;
        assertThat(plan()).containsExactly(new RemoveReplica(REPAIR, 1, 2));
    }

    @Test
    void repairsTheMostEndangeredRegionFirst() {
        stores = List.of(up(1), up(2), down(3), up(4), decommissioning(5));
        limits = new StepLimits(1, 1, 0, 0);
        addRegion(1, 2, 5);
        addRegion(1, 2, 3);

        assertThat(plan()).containsExactly(new MoveReplica(REPAIR, 2, 3, 4));
    }

    @Test
    void differenceOfOneIsBalanced() {
        addRegion(1, 2, 3);

        assertThat(plan()).isEmpty();
    }

    @Test
    void stepsInFlightCountAsDone() {
        paused = Set.of(BALANCE_LEADERS);
        addRegion(1, 2, 3);
        addRegion(1, 2, 3);
        inFlight = plan();
        assertThat(inFlight).containsExactly(new MoveReplica(BALANCE_REPLICAS, 1, 1, 4));

        assertThat(plan()).isEmpty();
    }

    @Test
    void restartedStoreLeadsOnlyRegionsWhoseReplicaResponds() {
        stores = List.of(up(1), up(2), up(3));
        regions.add(
                new RegionView(
                        1, List.of(1L, 2L, 3L), 1, Set.of(3L), new RegionLoad(0, true, 0), false));
        regions.add(
                new RegionView(
                        2, List.of(1L, 2L, 3L), 2, Set.of(3L), new RegionLoad(0, true, 0), false));
        addRegion(1, 2, 3);

        assertThat(plan()).containsExactly(new TransferLeader(BALANCE_LEADERS, 3, 1, 3));
    }

    @Test
    void pausedSchedulersIssueNothing() {
        stores = List.of(up(1), up(2), up(3), up(4), down(5));
        addRegion(1, 2, 5);
        for (int i = 0; i < 12; i++) {
            addRegion(1, 2, 3);
        }
        assertThat(plan())
                .extracting(Step::scheduler)
                .contains(
                        SchedulerKind.REPAIR,
                        SchedulerKind.BALANCE_REPLICAS,
                        SchedulerKind.BALANCE_LEADERS);

        for (SchedulerKind kind : SchedulerKind.values()) {
            paused = Set.of(kind);
            assertThat(plan()).extracting(Step::scheduler).isNotEmpty().doesNotContain(kind);
        }
    }

    @Test
    void decommissionNeedsEnoughUsableStores() {
        assertThat(Schedulers.storesMissingToDecommission(1, stores, 3)).isZero();

        stores = List.of(up(1), up(2), down(3), decommissioning(4), up(5));
        assertThat(Schedulers.storesMissingToDecommission(1, stores, 3)).isEqualTo(1);
        assertThat(Schedulers.storesMissingToDecommission(3, stores, 3)).isZero();
    }

    private List<Step> plan() {
        return Schedulers.plan(
                new ClusterView(stores, regions, inFlight, 3, removeSurplus, paused, limits, 0));
    }

    /** Adds a healthy region that the first store leads. */
    private void addRegion(long... storeIds) {
        List<Long> members = Arrays.stream(storeIds).boxed().toList();
        regions.add(
                new RegionView(
                        regions.size() + 1L,
                        members,
                        storeIds[0],
                        Set.of(),
                        new RegionLoad(0, true, 0),
                        false));
    }

    private static StoreView up(long id) {
        return in(id, "");
    }

    private static StoreView in(long id, String zone) {
        return new StoreView(
                id, StoreState.STORE_STATE_UP, zone, true, false, 0, false, new DiskUsage(0, 0));
    }

    private static StoreView down(long id) {
        return stopped(id, StoreState.STORE_STATE_DOWN, 0);
    }

    private static StoreView stopped(long id, StoreState liveness, long successor) {
        return new StoreView(id, liveness, "", true, false, successor, false, new DiskUsage(0, 0));
    }

    private static StoreView decommissioning(long id) {
        return new StoreView(
                id, StoreState.STORE_STATE_UP, "", true, true, 0, false, new DiskUsage(0, 0));
    }
}
