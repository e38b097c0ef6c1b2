package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Replicas that differ while no majority agrees. */
class SimulatedDisputesTest extends SimulatedScenario {
    private static final long FOREVER = Long.MAX_VALUE / 2;
    private static final ByteString KEY = ByteString.copyFromUtf8("a");
    private static final String REJECTION = "[replicas_differ]";

    private List<SimulatedStore> followersOf(RegionPeer leader) {
        return leader.descriptor().getPeersList().stream()
                .filter(peer -> !peer.equals(leader.self()))
                .map(peer -> cluster.store(peer.getStoreId()))
                .toList();
    }

    private SimulatedStore spareStore() {
        return cluster.stores.stream()
                .filter(store -> store.replicas().isEmpty())
                .findFirst()
                .orElseThrow();
    }

    private void damage(SimulatedStore store, String key) {
        RegionId region = leaderOf(key).id();
        store.replicas().stream()
                .filter(replica -> replica.id().equals(region))
                .forEach(cluster.damage::inject);
    }

    private void awaitDispute(String key) {
        complete(leaderOf(key).propose(new RaftCommand.ComputeHash(1)));
        runUntil(() -> !leaderOf(key).dispute().differingStoreIds().isEmpty());
    }

    /** Makes the stopped replicas need a snapshot. */
    private void compactLog(String key) {
        for (int i = 0; i < 3; i++) {
            put(key);
            complete(leaderOf(key).group().snapshot());
        }
    }

    private void assertNothingIsCopied() {
        long before = count("snapshot installed");
        cluster.world.run(60 * SECOND);
        assertThat(count("snapshot installed")).isEqualTo(before);
        assertThat(count("replica rebuilt")).isZero();
    }

    private static RegionContext.Builder contextOf(RegionPeer replica) {
        return RegionContext.newBuilder()
                .setRegionId(replica.id().value())
                .setRegionEpoch(replica.descriptor().getEpoch());
    }

    private <Q, R> CompletableFuture<R> sendOnce(
            RegionPeer replica, KvMethod<Q, R> method, Q request) {
        return cluster.storeOf(replica).node().handler().executeAsNode(method, request);
    }

    private CompletableFuture<?> write(RegionPeer leader) {
        var request = CasPutRequest.newBuilder().setContext(contextOf(leader)).setKey(KEY);
        return sendOnce(leader, KvMethod.CAS_PUT, request.build());
    }

    private CompletableFuture<CasGetResponse> read(RegionPeer replica, boolean isStale) {
        var request =
                CasGetRequest.newBuilder()
                        .setContext(contextOf(replica).setStaleRead(isStale))
                        .setKey(KEY);
        return sendOnce(replica, KvMethod.CAS_GET, request.build());
    }

    private void assertRejects(RegionPeer leader) {
        var open =
                SnapshotOpenRequest.newBuilder()
                        .setContext(contextOf(leader))
                        .setHandleId(1)
                        .setLifetimeMs(60_000);
        for (CompletableFuture<?> response :
                List.of(
                        write(leader),
                        read(leader, false),
                        sendOnce(leader, KvMethod.SNAPSHOT_OPEN, open.build()))) {
            assertThatThrownBy(() -> complete(response)).hasMessageContaining(REJECTION);
        }
    }

    /** Stops a follower and damages the leader. Returns the stopped store. */
    private SimulatedStore startDispute() {
        RegionPeer leader = leaderOf("a");
        SimulatedStore stopped = followersOf(leader).getFirst();
        stopped.crash(FOREVER);
        cluster.damage.inject(leader);
        awaitDispute("a");
        cluster.world.run(5 * SECOND);
        return stopped;
    }

    private Runnable holdChecksums(SimulatedStore store) {
        return hold(store.id(), kind -> kind.contains("checksum"));
    }

    private void awaitRepair() {
        runUntil(() -> count("replica rebuilt") == 1 && !cluster.damage.isPending());
        SimulationRun.awaitConvergence(cluster, List.of());
    }

    @Test
    void everyLeaderServesOnlyStaleReadsUntilAMajorityAgrees() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    SimulatedStore stopped = startDispute();

                    assertRejects(leaderOf("a"));
                    lead("a", followersOf(leaderOf("a")).getLast().id());
                    assertRejects(leaderOf("a"));
                    assertThat(complete(read(leaderOf("a"), true)).getVersion()).isZero();

                    stopped.restart();
                    awaitRepair();
                    assertThat(complete(read(leaderOf("a"), false)).getVersion()).isZero();
                    complete(write(leaderOf("a")));
                });
    }

    @Test
    void regionKeepsRejectingAfterAllStoresHaveRestarted() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    startDispute();

                    cluster.stores.stream()
                            .filter(SimulatedStore::isUp)
                            .forEach(store -> store.crash(SECOND));

                    assertRejects(leaderOf("a"));
                });
    }

    @Test
    void regionKeepsRejectingAfterARestartAlthoughNoFindingWasReported() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    SimulatedStore slow = followersOf(leader).getFirst();
                    holdChecksums(slow);
                    cluster.damage.inject(leader);
                    complete(leader.propose(new RaftCommand.ComputeHash(1)));
                    runUntil(() ->
                            leader.dispute().isOpen()
                                    && followersOf(leader)
                                            .getLast()
                                            .replicas()
                                            .getFirst()
                                            .dispute()
                                            .isOpen());

                    cluster.world.run(SECOND / 10);
                    assertThat(cluster.storeOf(leader).node().inconsistencies()).isEmpty();

                    slow.crash(FOREVER);
                    List<SimulatedStore> others =
                            cluster.stores.stream().filter(SimulatedStore::isUp).toList();
                    others.forEach(store -> store.crash(SECOND));
                    others.forEach(this::holdChecksums);

                    assertRejects(leaderOf("a"));
                });
    }

    @Test
    void leaderStopsAtTheFirstDifferingChecksumAndAcknowledgesNoWriteInFlight() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    SimulatedStore slow = followersOf(leader).getFirst();
                    holdChecksums(slow);
                    Runnable receiveChecksum = holdChecksums(cluster.storeOf(leader));
                    cluster.damage.inject(leader);
                    complete(leader.propose(new RaftCommand.ComputeHash(1)));
                    stallApply("a", SECOND / 2);
                    CompletableFuture<?> inFlight = write(leader);
                    cluster.world.run(SECOND / 10);

                    receiveChecksum.run();

                    assertThatThrownBy(() -> complete(inFlight)).hasMessageContaining("in flight");
                    assertRejects(leader);
                    assertThat(cluster.storeOf(leader).node().inconsistencies()).isEmpty();
                });
    }

    @Test
    void childOfASplitDuringTheCheckRejectsToo() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    followers.getFirst().crash(FOREVER);
                    List<Runnable> held =
                            cluster.stores.stream()
                                    .filter(SimulatedStore::isUp)
                                    .map(this::holdChecksums)
                                    .toList();
                    cluster.damage.inject(leader);
                    complete(leader.propose(new RaftCommand.ComputeHash(1)));
                    complete(split(" ")); // below the damaged key

                    held.forEach(Runnable::run);
                    runUntil(() -> !cluster.storeOf(leader).node().inconsistencies().isEmpty());

                    assertThatThrownBy(() -> complete(write(leaderOf("a"))))
                            .hasMessageContaining(REJECTION);
                });
    }

    @Test
    void checkWithoutResponsesDoesNotStopTheRegion() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    followersOf(leader).forEach(this::holdChecksums);
                    complete(leader.propose(new RaftCommand.ComputeHash(1)));

                    for (int i = 0; i < 20; i++) {
                        cluster.world.run(5 * SECOND);
                        complete(write(leader));
                    }
                });
    }

    @Test
    void leaseOutlastsADisputeThatTheOperatorEnds() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    removePeer("a", followers.getFirst().id());
                    var grant =
                            LeaseGrantRequest.newBuilder()
                                    .setIdPrefix(ByteString.copyFromUtf8("a-prefix"))
                                    .setTtlMs(10_000);
                    ByteString lease =
                            complete(send(KvMethod.LEASE_GRANT, grant.build(), "a")).getLeaseId();
                    damage(followers.getLast(), "a");
                    awaitDispute("a");
                    cluster.world.run(60 * SECOND);
                    assertRejects(leader);

                    removePeer("a", followers.getLast().id());

                    complete(write(leader));
                    cluster.world.run(SECOND);
                    var get = LeaseGetRequest.newBuilder().addLeaseIds(lease).build();
                    assertThat(complete(send(KvMethod.LEASE_GET, get, "a")).getLeases(0).getTtlMs())
                            .isPositive();
                    cluster.world.run(30 * SECOND);
                    assertThat(complete(send(KvMethod.LEASE_GET, get, "a")).getLeases(0).getTtlMs())
                            .isZero();
                });
    }

    @Test
    void damagedLeaderIsNotCopiedUntilTheOperatorDecides() {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    followers.getFirst().crash(FOREVER);
                    cluster.damage.inject(leader);
                    awaitDispute("a");

                    cluster.world.run(600 * SECOND);
                    assertThat(count("PeerAddition FINISHED") + count("replica rebuilt")).isZero();

                    lead("a", leader.self().getStoreId());
                    compactLog("a");
                    followers.getFirst().restart();
                    assertNothingIsCopied();
                    assertThatThrownBy(() -> complete(split("m"))).hasMessageContaining("differ");

                    // This removal can commit only after the snapshot.
                    removePeer("a", followers.getLast().id());

                    SimulationRun.awaitConvergence(cluster, List.of());
                    assertThat(count("operator resolves a dispute")).isZero();
                });
    }

    @Test
    void damageThatNoCheckHasFoundIsNotCopiedToALaggingReplica() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    RegionPeer leader = leaderOf("a");
                    SimulatedStore lagging = followersOf(leader).getFirst();
                    lagging.crash(FOREVER);
                    compactLog("a");
                    cluster.damage.inject(leader);
                    assertThat(leader.dispute().differingStoreIds()).isEmpty();

                    lagging.restart();

                    assertNothingIsCopied();
                    assertThat(leader.dispute().differingStoreIds()).hasSize(1);
                });
    }

    @Test
    void damageThatNoCheckHasFoundIsNotCopiedToANewReplica() {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    compactLog("a");
                    RegionPeer leader = leaderOf("a");
                    SimulatedStore spare = spareStore();
                    cluster.damage.inject(leader);

                    complete(Futures.settled(addPeer("a", spare.id())));

                    runUntil(() -> count("replica rebuilt") == 1 && !cluster.damage.isPending());
                });
    }

    @Test
    void damagedReplicaThatHasJustRestartedIsNotCopiedToOneWithoutData() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    put("a");
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    followers
                            .getFirst()
                            .node()
                            .engine()
                            .installStates()
                            .requireSnapshot(leader.id());
                    followers.getFirst().crash(FOREVER);
                    cluster.world.run(SECOND);
                    // Without a leader, the replica can export only at an existing snapshot index.
                    complete(followers.getLast().replicas().getFirst().group().snapshot());
                    damage(followers.getLast(), "a");
                    followers.getLast().crash(FOREVER);
                    // After 3 s without a leader, an unchecked copy would be sent.
                    cluster.storeOf(leader).crash(SECOND / 2);
                    followers.forEach(SimulatedStore::restart);

                    assertNothingIsCopied();
                });
    }

    /** The check cannot commit before the snapshot, so waiting would only prolong the outage. */
    @Test
    void snapshotThatRestoresTheQuorumDoesNotWaitForACheck() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    List<SimulatedStore> followers = followersOf(leaderOf("a"));
                    followers.getFirst().crash(FOREVER);
                    compactLog("a");
                    followers.getLast().crash(FOREVER);
                    long startNanos = cluster.world.nowNanos();

                    followers.getFirst().restart();

                    runUntil(() -> count("snapshot installed") == 1);
                    assertThat(cluster.world.nowNanos() - startNanos).isLessThan(8 * SECOND);
                });
    }

    /**
     * Restores the quorum with an unchecked snapshot of a leader, while one follower is down.
     *
     * @return the follower that is down
     */
    private SimulatedStore sendUncheckedSnapshot(Consumer<RegionPeer> beforeSnapshot) {
        pauseSchedulers();
        cluster.setCheckPeriod(Duration.ofDays(1));
        cluster.stores.forEach(store -> store.crash(SECOND));
        cluster.world.run(30 * SECOND);
        RegionPeer leader = leaderOf("a");
        List<SimulatedStore> followers = followersOf(leader);
        followers.getFirst().crash(FOREVER);
        compactLog("a");
        cluster.world.run(SECOND);
        followers.getLast().crash(FOREVER);
        beforeSnapshot.accept(leader);
        followers.getFirst().restart();
        runUntil(() -> count("snapshot installed") == 1);
        put("a");
        return followers.getLast();
    }

    @Test
    void uncheckedCopyOfADamagedLeaderDoesNotOutvoteTheHealthyReplica() {
        simulate(
                3,
                () -> {
                    SimulatedStore healthy = sendUncheckedSnapshot(cluster.damage::inject);
                    List<SimulatedStore> wrong =
                            cluster.stores.stream().filter(SimulatedStore::isUp).toList();
                    cluster.world.run(30 * SECOND);
                    wrong.forEach(store -> store.crash(SECOND));
                    cluster.world.run(30 * SECOND);

                    healthy.restart();

                    assertNothingIsCopied();
                    assertThat(cluster.stores)
                            .allMatch(store -> !store.node().inconsistencies().isEmpty());

                    lead("a", healthy.id());
                    wrong.forEach(store -> removePeer("a", store.id()));
                    SimulationRun.awaitConvergence(cluster, List.of());
                    assertThat(count("operator resolves a dispute")).isZero();
                    assertThat(cluster.stores).noneMatch(cluster.damage::isOn);
                });
    }

    @Test
    void childOfAnUncheckedCopyDoesNotOutvoteTheHealthyReplica() {
        simulate(
                3,
                () -> {
                    SimulatedStore healthy = sendUncheckedSnapshot(cluster.damage::inject);
                    complete(split(" ")); // below the damaged key

                    healthy.restart();

                    assertNothingIsCopied();
                    assertThat(leaderOf("a").dispute().differingStoreIds())
                            .containsExactly(healthy.id());
                });
    }

    @Test
    void disputeWithAnUncheckedCopyContinuesWhileTheHealthyReplicaIsDown() {
        simulate(
                3,
                () -> {
                    SimulatedStore healthy = sendUncheckedSnapshot(cluster.damage::inject);
                    healthy.restart();
                    assertNothingIsCopied();

                    healthy.crash(FOREVER);
                    compactLog("a");
                    cluster.world.run(60 * SECOND);
                    healthy.restart();

                    assertNothingIsCopied();
                    assertThat(cluster.damage.isOn(healthy)).isFalse();
                });
    }

    @Test
    void uncheckedCopyCountsAgainAfterAllReplicasHaveAgreed() {
        simulate(
                3,
                () -> {
                    SimulatedStore stopped = sendUncheckedSnapshot(_ -> {});
                    stopped.restart();
                    cluster.world.run(360 * SECOND);

                    damage(stopped, "a");
                    complete(leaderOf("a").propose(new RaftCommand.ComputeHash(1)));

                    runUntil(() -> count("replica rebuilt") == 1 && !cluster.damage.isPending());
                });
    }

    @Test
    void uncheckedCopyIsRarelyCheckedWhileTheThirdReplicaIsDown() {
        simulate(
                3,
                () -> {
                    sendUncheckedSnapshot(_ -> {});
                    cluster.world.run(60 * SECOND);
                    long before = count("ReplicaComparison FINISHED");

                    cluster.world.run(180 * SECOND);

                    assertThat(count("ReplicaComparison FINISHED")).isPositive().isEqualTo(before);
                });
    }

    @Test
    void repairBesideAnUncheckedCopyDoesNotWaitForAFrozenStore() {
        simulate(
                4,
                () -> {
                    SimulatedStore frozen = sendUncheckedSnapshot(_ -> {});
                    setPaused("repair", true);
                    frozen.restart();
                    runUntil(frozen::isUp);
                    frozen.process().pause(FOREVER);
                    cluster.world.run(30 * SECOND);
                    long startNanos = cluster.world.nowNanos();

                    complete(addPeer("a", spareStore().id()));

                    assertThat(count("snapshot installed")).isEqualTo(2);
                    assertThat(cluster.world.nowNanos() - startNanos).isLessThan(4 * SECOND);
                });
    }

    @Test
    void agreementWithAnUncheckedCopyDoesNotDelayTheNextSnapshot() {
        simulate(
                3,
                () -> {
                    SimulatedStore stopped = sendUncheckedSnapshot(_ -> {});
                    compactLog("a");
                    long startNanos = cluster.world.nowNanos();

                    stopped.restart();

                    runUntil(() -> count("snapshot installed") == 2);
                    assertThat(cluster.world.nowNanos() - startNanos).isLessThan(8 * SECOND);
                });
    }

    @Test
    void replicaWithoutDataDoesNotCopyOneThatMayBeDamaged() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    put("a");
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    SimulatedStore empty = followers.getFirst();
                    empty.node().engine().installStates().requireSnapshot(leader.id());
                    empty.crash(FOREVER);
                    damage(followers.getLast(), "a");
                    awaitDispute("a");
                    cluster.world.run(5 * SECOND);

                    empty.restart();

                    assertNothingIsCopied();
                    cluster.storeOf(leader).crash(FOREVER);
                    assertNothingIsCopied();
                });
    }

    /** The leader has not heard the vote that made the damaged replica discard its data. */
    @Test
    void rebuildEndsADisputeWhileTheDecidingStoreIsDown() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    put("a");
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> followers = followersOf(leader);
                    SimulatedStore damaged = followers.getLast();
                    followers.getFirst().crash(FOREVER);
                    damage(damaged, "a");
                    awaitDispute("a");

                    damaged.node().engine().installStates().requireSnapshot(leader.id());
                    damaged.crash(SECOND);

                    runUntil(() ->
                            count("snapshot installed") == 1
                                    && leader.dispute().differingStoreIds().isEmpty());
                    put("a");
                });
    }

    @Test
    void removalOfOneOfTwoWrongReplicasCommitsAlthoughTheOthersNeedSnapshots() {
        simulate(
                5,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    RegionPeer leader = leaderOf("a");
                    List<SimulatedStore> wrong = followersOf(leader);
                    List<SimulatedStore> lagging =
                            cluster.stores.stream()
                                    .filter(store -> store.replicas().isEmpty())
                                    .toList();
                    lagging.forEach(store -> complete(addPeer("a", store.id())));
                    lagging.forEach(store -> store.crash(FOREVER));
                    wrong.forEach(store -> damage(store, "a"));
                    awaitDispute("a");
                    compactLog("a");
                    lagging.forEach(SimulatedStore::restart);
                    assertNothingIsCopied();

                    removePeer("a", wrong.getFirst().id());

                    put("a");
                });
    }

    @Test
    void removalThatNeedsARefusedSnapshotIsRejectedAndBlocksNoOther() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    setPaused("repair", true);
                    RegionPeer leader = leaderOf("a");
                    SimulatedStore unchecked = followersOf(leader).getFirst();
                    SimulatedStore differing = followersOf(leader).getLast();
                    unchecked.crash(FOREVER);
                    damage(differing, "a");
                    awaitDispute("a");
                    holdChecksums(unchecked);
                    unchecked.restart();
                    cluster.world.run(5 * SECOND);
                    differing.crash(FOREVER);
                    for (int i = 0; i < 3; i++) {
                        complete(leader.propose(new RaftCommand.ExpireSessions(0)));
                        complete(leader.group().snapshot());
                    }
                    differing.restart();
                    assertNothingIsCopied();

                    assertThatThrownBy(() -> removePeer("a", unchecked.id()))
                            .hasMessageContaining("these stores lag: " + differing.id());

                    removePeer("a", differing.id());
                    complete(write(leaderOf("a")));
                });
    }

    @Test
    void additionOfAReplicaNamesTheDispute() {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    long spare = spareStore().id();
                    startDispute();

                    assertThatThrownBy(() -> complete(addPeer("a", spare)))
                            .hasMessageContaining(REJECTION);
                });
    }

    @Test
    void stoppedReplicaCanBeRemovedWhileTheDifferingOnesAreCurrent() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    SimulatedStore stopped = startDispute();

                    removePeer("a", stopped.id());

                    assertThat(followersOf(leaderOf("a"))).hasSize(1).doesNotContain(stopped);
                    assertRejects(leaderOf("a"));
                });
    }

    /** The PD repeats a removal that it has begun before the dispute. */
    @Test
    void schedulerRemovesNoReplicaThatCouldDecideADispute() {
        simulate(
                3,
                () -> {
                    pauseSchedulers();
                    SimulatedStore stopped = startDispute();
                    RegionPeer leader = leaderOf("a");
                    ReplacePeer removal =
                            ReplacePeer.newBuilder()
                                    .setRemove(
                                            RegionDescriptors.peerOn(
                                                    leader.descriptor(), stopped.id()))
                                    .setReplicas(2)
                                    .build();

                    CompletableFuture<?> removed =
                            cluster.storeOf(leader).node().confChanges().replace(leader, removal);

                    assertThatThrownBy(() -> complete(removed))
                            .hasMessageContaining("the replicas differ");
                    assertThat(followersOf(leaderOf("a"))).contains(stopped);
                });
    }

    @Test
    void regionWhoseReplicasDifferIsNotMergedIntoItsNeighbor() {
        simulate(
                3,
                () -> {
                    createRegions("a", "m");
                    lead("m", 1);
                    setPaused("repair", true);
                    removePeer("a", 3);
                    removePeer("m", 3);
                    damage(cluster.store(2), "m");
                    awaitDispute("m");

                    assertThatThrownBy(() -> complete(merge("a", "m")))
                            .hasMessageContaining("differ");
                });
    }

    @Test
    void findingOfALostStoreDoesNotPreventTheRepair() {
        simulate(
                4,
                () -> {
                    pauseSchedulers();
                    List<SimulatedStore> followers = followersOf(leaderOf("a"));
                    followers.getFirst().crash(FOREVER);
                    damage(followers.getLast(), "a");
                    awaitDispute("a");
                    cluster.world.run(5 * SECOND);

                    followers.getLast().crash(FOREVER);
                    followers.getFirst().restart();
                    cluster.world.run(600 * SECOND);

                    assertThat(count("PeerAddition FINISHED")).isOne();
                });
    }
}
