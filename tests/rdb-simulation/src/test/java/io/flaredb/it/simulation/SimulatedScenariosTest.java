package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.MergePhase;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Scripted splits, merges and replica moves. */
class SimulatedScenariosTest extends SimulatedScenario {

    private void protect(String prefix) {
        cluster.pd
                .driver()
                .splits()
                .set(
                        SetRegionSettingRequest.newBuilder()
                                .setProtectPrefix(ByteString.copyFromUtf8(prefix))
                                .build());
    }

    /** Starts a split that the placement driver has admitted, and delays it. */
    private CompletableFuture<?> admittedSplit(String key, long delayNanos) {
        cluster.world.run(5 * SECOND);
        SimulatedCluster.groupOf(leaderOf(key)).orElseThrow().stallApply(delayNanos);
        var split = split(key);
        runUntil(() -> count("RegionSplit LOGGING_TICK") == 1);
        return split;
    }

    @Test
    void newPdLeaderDoesNotProtectAPrefixThatIsBeingSplit() {
        simulate(
                3,
                () -> {
                    var split = admittedSplit("a/m", 3 * SECOND);
                    cluster.pd.failOver(0);
                    cluster.world.run(SECOND);

                    assertThatThrownBy(() -> protect("a")).hasMessageContaining("is in progress");
                    protect("b");
                    complete(split);
                });
    }

    @Test
    void pdDoesNotProtectAPrefixWhoseSplitIsUnreported() {
        simulate(
                3,
                () -> {
                    var split = admittedSplit("a/m", SECOND);
                    cluster.stores.forEach(store ->
                            cluster.network.block(store.process().host(), "pd", 90 * SECOND));
                    complete(split);
                    cluster.world.run(70 * SECOND);

                    assertThatThrownBy(() -> protect("a")).hasMessageContaining("is in progress");
                });
    }

    @Test
    void pdProtectsAPrefixAMinuteAfterItsSplitHasFailed() {
        simulate(
                3,
                () -> {
                    var split = admittedSplit("a/m", 10 * SECOND);
                    cluster.pd.failOver(0);
                    cluster.world.run(62 * SECOND);

                    assertThat(split).isCompletedExceptionally();
                    protect("a");
                });
    }

    @Test
    void mergeOnTheSameStoresMovesNoReplica() {
        simulate(
                4,
                () -> {
                    setPaused("balance-leaders", true);
                    cluster.world.run(5 * SECOND);
                    put("a");
                    for (String key : "b c d e f g h i j".split(" ")) {
                        put(key);
                        complete(split(key));
                    }
                    List.of("x", "y", "z").forEach(this::put);
                    awaitSchedulers();
                    complete(split("x"));
                    awaitSchedulers();
                    long moves = count("PeerAddition FINISHED");

                    RegionPeer target = leaderOf("j");
                    // The followers report the merge before the leader reports the new size.
                    cluster.network.block(
                            cluster.storeOf(target).process().host(), "pd", 3 * SECOND);
                    complete(merge("j", "x"));
                    awaitSchedulers();

                    assertThat(count("PeerAddition FINISHED")).isEqualTo(moves);
                });
    }

    /**
     * Replaces the leaders of some keys at a transition of an operation, and checks that the
     * cluster recovers. Returns false if the operation has fewer transitions.
     */
    private boolean electAt(int transition, List<String> keys, Runnable operation) {
        List<RegionId> regions = keys.stream().map(key -> leaderOf(key).id()).toList();
        AtomicInteger remaining = new AtomicInteger(transition);
        cluster.observe((_, each) -> {
            // A new replica repeats every consistency check in its log. They are no part of the
            // operation, and would outnumber its transitions.
            if (!each.procedure().toString().equals("ReplicaComparison")
                    && remaining.decrementAndGet() == 0) {
                regions.forEach(this::electFollower);
            }
        });
        operation.run();
        SimulationRun.awaitConvergence(cluster, List.of());
        return remaining.getAndSet(0) <= 0;
    }

    @Test
    void mergeEndsAfterElectionsInEveryState() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    put("a");
                    put("z");
                    for (var keys : List.of(List.of("a"), List.of("z"), List.of("a", "z"))) {
                        int transition = 0;
                        do {
                            if (cluster.leaders().size() == 1) {
                                complete(split("m"));
                            }
                        } while (electAt(++transition, keys, () -> merge("a", "z")));
                    }
                    assertThat(count("MergeStep RELEASE")).isPositive();
                    assertThat(count("region merged")).isPositive();
                });
    }

    @Test
    void moveEndsAfterAnElectionInEveryState() {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    put("a");
                    put("z");
                    int transition = 0;
                    boolean interrupted;
                    do {
                        long leaving = leaderOf("a").descriptor().getPeers(0).getStoreId();
                        cluster.pd.driver().scheduling().decommission(leaving);
                        interrupted =
                                electAt(
                                        ++transition,
                                        List.of("a"),
                                        () ->
                                                runUntil(() ->
                                                        cluster.store(leaving)
                                                                .replicas()
                                                                .isEmpty()));
                        cluster.pd.driver().scheduling().cancelDecommission(leaving);
                    } while (interrupted);
                    assertThat(count("PeerAddition FAILED")).isPositive();
                    assertThat(leaderOf("a").descriptor().getPeersList()).hasSize(3);
                });
    }

    /** The addition was decided on peers that the other leader has changed. */
    @Test
    void peerIsNotAddedAfterAnotherLeaderHasChangedThePeers() {
        simulate(
                5,
                () -> {
                    createRegions("a");
                    setPaused("repair", true);
                    cluster.store(4).process().pause(5 * SECOND);
                    RegionPeer first = leaderOf("a");
                    var addition = addPeer("a", 4);
                    runUntil(() -> count("PeerAddition CREATING_REPLICA") == 1);
                    electFollower(first.id());
                    runUntil(() -> !first.isLeader());
                    complete(addPeer("a", 5));
                    lead("a", 1);
                    assertThat(addition).isNotDone();

                    runUntil(addition::isDone);

                    assertThat(leaderOf("a").descriptor().getPeersList())
                            .extracting(Peer::getStoreId)
                            .containsExactlyInAnyOrder(1L, 2L, 3L, 5L);
                });
    }

    @Test
    void newRegionIsNotTransferredToAPreferredLeaderThatIsDown() {
        simulate(
                3,
                () -> {
                    cluster.store(
                                    cluster.replicas()
                                            .getFirst()
                                            .descriptor()
                                            .getPeers(0)
                                            .getStoreId())
                            .crash(60 * SECOND);
                    electFollower(new RegionId(1)); // only the first term has a preferred leader

                    cluster.world.run(10 * SECOND);

                    assertThat(count("LeaderTransfer CHECKING_TARGET")).isPositive();
                    assertThat(count("LeaderTransfer DRAINING_PROPOSALS")).isZero();
                    put("a");
                });
    }

    /**
     * The old replica applies the split while it stops, and the child's removal would delete keys
     * of the new one.
     */
    @Test
    void newReplicaDoesNotOverlapTheLateChildOfTheReplicaThatItReplaces() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    lead("a", 1);
                    put("z");
                    cluster.network.block("store3", "pd", 30 * SECOND);
                    var old =
                            SimulatedCluster.groupOf(cluster.store(3).replicas().getFirst())
                                    .orElseThrow();
                    old.stallApply(300 * SECOND);
                    complete(split("m"));
                    old.disconnect(300 * SECOND);
                    cluster.world.run(2 * SECOND);
                    removePeer("a", 3);
                    removePeer("z", 3);
                    complete(merge("a", "z"));

                    runUntil(addPeer("a", 3)::isDone);
                    setPaused("repair", false);
                    awaitSchedulers();

                    assertThat(cluster.store(3).node().engine().getVersioned(Bytes.utf8("z")))
                            .isNotNull();
                });
    }

    /** The voter has not applied its own addition, so only its log shows that it is a member. */
    @Test
    void lateCreationOfAnAbandonedPeerDoesNotReplaceAVoter() {
        simulate(
                4,
                () -> {
                    createRegions("a");
                    setPaused("repair", true);
                    AtomicInteger queries = new AtomicInteger();
                    Runnable confirm =
                            hold(
                                    4,
                                    kind ->
                                            kind.equals("membership completion")
                                                    && queries.incrementAndGet() == 1);
                    Runnable apply = hold(4, "apply thread"::equals);
                    runUntil(addPeer("a", 4)::isDone);
                    Region added = complete(addPeer("a", 4));

                    confirm.run();
                    cluster.world.run(SECOND);
                    apply.run();

                    assertThat(cluster.store(4).replicas())
                            .extracting(RegionPeer::self)
                            .containsExactly(RegionDescriptors.peerOn(added, 4));
                });
    }

    @Test
    void splitDoesNotOutliveItsAdmission() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    cluster.observe((store, transition) -> {
                        if (transition.state().equals("ALLOCATING_IDS")) {
                            store.process().stall("control", 70 * SECOND);
                        }
                    });
                    var split = split("a/m");
                    cluster.world.run(62 * SECOND);
                    protect("a");

                    runUntil(split::isDone);

                    assertThat(count("region split")).isZero();
                    assertThat(split).isCompletedExceptionally();
                });
    }

    @Test
    void twoRemovedReplicasDoNotKeepEachOther() {
        simulate(
                6,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    complete(addPeer("a", 4));
                    complete(addPeer("a", 5));
                    lead("a", 3);
                    cluster.world.run(SECOND);
                    cluster.store(1).crash(30 * SECOND);
                    cluster.store(2).crash(30 * SECOND);
                    removePeer("a", 1);
                    removePeer("a", 2);
                    complete(addPeer("a", 6));
                    lead("a", 6);
                    List.of(3, 4, 5).forEach(store -> removePeer("a", store));

                    cluster.world.run(60 * SECOND);

                    assertThat(cluster.replicas()).hasSize(1);
                });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void removedReplicaIsDeletedWhileItsFormerPeersAreDown(int downPeers) {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    lead("a", 3);
                    cluster.store(1).crash(30 * SECOND);
                    removePeer("a", 1);
                    complete(addPeer("a", 4));
                    lead("a", 4);
                    List.of(2, 3).forEach(store -> removePeer("a", store));
                    IntStream.range(0, downPeers)
                            .forEach(i -> cluster.store(2 + i).crash(600 * SECOND));

                    cluster.world.run(60 * SECOND);

                    assertThat(cluster.store(1).isUp()).isTrue();
                    assertThat(cluster.store(1).replicas()).isEmpty();
                });
    }

    /**
     * Store 1 leads the target and store 2 the source. Each can miss the other region's steps,
     * because its replica of that region receives no entries.
     */
    @ParameterizedTest
    @CsvSource({"false, true", "true, false", "true, true"})
    void abortedMergeEndsAlthoughALeadersStoreHasAStuckReplica(
            boolean isSourceStuck, boolean isTargetStuck) {
        simulate(
                3,
                () -> {
                    createRegions("a", "m");
                    setPaused("repair", true);
                    RegionPeer target = leaderOf("a");
                    RegionPeer source = leaderOf("m");
                    cluster.observe((_, transition) -> {
                        if (transition.state().equals("PREPARING")) {
                            disconnect(1, source.id(), isSourceStuck);
                            disconnect(2, target.id(), isTargetStuck);
                        }
                    });
                    var merge = merge("a", "m");
                    runUntil(merge::isDone);
                    assertThat(merge).isCompletedExceptionally();

                    cluster.world.run(20 * SECOND);

                    assertThat(List.of(leaderOf("a").mergePhase(), leaderOf("m").mergePhase()))
                            .containsOnly(MergePhase.NONE);
                    assertThat(count("MergeStep FINISH")).isPositive();
                });
    }

    private void disconnect(long store, RegionId region, boolean isStuck) {
        cluster.store(store).replicas().stream()
                .filter(replica -> isStuck && replica.id().equals(region))
                .flatMap(replica -> SimulatedCluster.groupOf(replica).stream())
                .forEach(group -> group.disconnect(600 * SECOND));
    }

    @Test
    void pdDoesNotProtectAPrefixWhoseSplitIsLoggedButNotApplied() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    var groups =
                            cluster.replicas().stream()
                                    .flatMap(each -> SimulatedCluster.groupOf(each).stream())
                                    .toList();
                    cluster.observe((_, transition) -> {
                        if (transition.state().equals("SPLITTING")) {
                            groups.forEach(group -> group.stallApply(70 * SECOND));
                        }
                    });
                    var split = split("a/m");
                    cluster.world.run(64 * SECOND);

                    assertThatThrownBy(() -> protect("a")).hasMessageContaining("is in progress");
                    complete(split);
                });
    }
}
