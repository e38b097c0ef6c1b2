package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static io.flaredb.server.TestStores.DEADLINE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.TestStores;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.recovery.RegionRecoverer;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Tag("ci")
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class SplitAndMergeFaultTest extends SplitAndMergeFixture {
    private final CompletableFuture<Boolean> unlock = new CompletableFuture<>();

    @BeforeEach
    void startThreeStores() {
        startCluster(1, 2, 3);
    }

    private void lead(long region, long store) {
        onLeader(
                region,
                leader -> {
                    resultOf(nodeOf(leader).confChanges().transferLeader(leader, store));
                    return store;
                });
        eventually(() -> replica(store, region).orElseThrow().isLeader());
    }

    /**
     * Does a merge on store 1 up to its decision. The target stays locked, so nothing aborts it.
     */
    private MergeSource freeze(long child) {
        assertConverges(LEFT, child);
        lead(LEFT, 1);
        RegionPeer target = leader(LEFT);
        eventually(() -> tryLock(target));
        MergeSource attempt = RegionMerge.attemptOf(leader(child).descriptor());
        target.propose(new Merge(Step.PREPARE, attempt)).join();
        for (long store : up) {
            eventually(() ->
                    replica(store, child).orElseThrow().mergePhase() == MergePhase.FROZEN
                            && replica(store, LEFT).orElseThrow().mergePhase()
                                    == MergePhase.PREPARED);
            stores.node(store).engine().replicas().flush();
        }
        return attempt;
    }

    private boolean tryLock(RegionPeer target) {
        ChangeContext context = TestStores.changesOf(nodeOf(target));
        CompletableFuture<Boolean> locked = new CompletableFuture<>();
        context.runExclusively(
                        target,
                        () -> {
                            locked.complete(true);
                            return Futures.completeOn(context.loop, unlock);
                        })
                .whenComplete((_, _) -> locked.complete(false));
        return locked.join();
    }

    private void commit(MergeSource attempt) {
        RegionPeer target = leader(LEFT);
        assertThat(target.propose(new Merge(Step.COMMIT, attempt)).join())
                .isEqualTo(new ApplyResult.Done());
        unlock.complete(true);
    }

    @Test
    void childElectsALeaderWithAReplicaThatSkippedTheSplitWhileAnotherIsDown() {
        stop(3);
        long child = split();
        put(child, "y");
        compactLogs();
        stop(2);
        start(3);
        put(child, "z");
        assertConverges(LEFT, child);
        assertThat(has(3, "y")).isTrue();
        assertThat(replica(3, LEFT).orElseThrow().metadata().snapshotInstallCount()).isPositive();
    }

    @Test
    void storeCatchesUpOnSeveralSkippedSplits() {
        stop(3);
        long child = split();
        long grandchild = split(child, Bytes.utf8("t"));
        compactLogs();
        start(3);
        assertConverges(LEFT, child, grandchild);
    }

    @Test
    void mergeWithADownReplicaIsRejectedWithoutFreezing() {
        long child = split();
        stop(3);
        RegionPeer target = leader(LEFT);
        long version = leader(child).epochVersion();
        await().atMost(DEADLINE)
                .untilAsserted(() ->
                        assertThatThrownBy(() ->
                                        resultOf(
                                                nodeOf(target).rangeChanges().merge(target, child)))
                                .isInstanceOf(ChangeRejectedException.class)
                                .hasMessageContaining("store 3"));
        put(child, "y");
        assertThat(leader(child).epochVersion()).isEqualTo(version);
    }

    @Test
    void frozenLeaderServesNothingAndKeepsItsPeers() {
        long child = split();
        freeze(child);
        RegionPeer source = leader(child);
        assertThatThrownBy(() ->
                        source.checkDataUnchanged(
                                source.metadata().snapshotInstallCount(), source.epochVersion()))
                .isInstanceOf(RegionException.class);
        assertThatThrownBy(
                        source.propose(
                                        new RaftCommand.Write(
                                                new Command.RawDelete(Bytes.utf8("x"))))
                                ::join)
                .hasCauseInstanceOf(RegionException.class);
        assertThatThrownBy(() -> resultOf(nodeOf(source).confChanges().removePeer(source, 3, true)))
                .isInstanceOf(RegionException.class);
        assertThat(source.tenure()).isNull();
    }

    @Test
    void frozenSourceIsReleasedAlthoughTheTargetIsStuckOnItsLeadersStore() {
        long child = split();
        lead(child, 3);
        freeze(child);
        replica(3, LEFT).orElseThrow().group().close();
        unlock.complete(true);
        put(child, "y");
    }

    @Test
    void sourceLeaderThatHasNotSeenTheCommitServesNoStaleRead() {
        long child = split();
        lead(child, 3);
        MergeSource attempt = freeze(child);
        replica(3, LEFT).orElseThrow().group().close();
        commit(attempt);
        put(LEFT, "y");
        RegionPeer source = replica(3, child).orElseThrow();
        var request =
                RawGetRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8("y"))
                        .setContext(
                                DirectCalls.contextOf(source).toBuilder()
                                        .setStaleRead(true)); // needs no quorum, like a lease read
        assertThat(
                        DirectCalls.execute(
                                        stores.node(3),
                                        KvMethod.RAW_GET,
                                        request.build(),
                                        DirectCalls.EMBEDDED)
                                .join()
                                .getRegionError()
                                .hasServerIsBusy())
                .isTrue();
    }

    @Test
    void nextLeaderAbortsTheMergeOfAFailedCoordinator() {
        long child = split();
        MergeSource attempt = freeze(child);
        stop(1);
        put(child, "y");
        assertThat(leader(LEFT).propose(new Merge(Step.COMMIT, attempt)).join())
                .isEqualTo(new ApplyResult.Blocked(RejectionReason.CONFLICTING_CHANGE));
        assertThat(leader(child).propose(new Merge(Step.FREEZE, attempt)).join())
                .isEqualTo(new ApplyResult.Blocked(RejectionReason.CONFLICTING_CHANGE));
        start(1);
        assertConverges(LEFT, child);
        merge(child);
        assertConverges(LEFT);
    }

    @Test
    void cleanupKeepsAFrozenSourceUntilItsLaggingTargetHasMerged() {
        long child = split();
        MergeSource attempt = freeze(child);
        TestStores.lifecycleOf(stores.node(3)).removeMerged(replica(3, child).orElseThrow()).join();
        assertThat(replica(3, child)).isPresent();
        stop(3);
        commit(attempt);
        start(3);
        assertConverges(LEFT);
    }

    @Test
    void replicaSkipsAMergeThroughASnapshot() {
        MergeSource attempt = freeze(split());
        stop(3);
        commit(attempt);
        put(LEFT, "y");
        compactLogs();
        start(3);
        assertConverges(LEFT);
        assertThat(replica(3, LEFT).orElseThrow().metadata().snapshotInstallCount()).isPositive();
    }

    @Test
    void replicaSkipsAMergeAndASplitAtTheSameKey() {
        MergeSource attempt = freeze(split());
        stop(3);
        commit(attempt);
        long child = split();
        compactLogs();
        start(3);
        stores.reportToPd(leader(child).descriptor());
        assertConverges(LEFT, child);
    }

    @Test
    void replicaThatIsAddedAfterAMergeDoesNotReplayIt() {
        merge(split());
        start(4);
        onLeader(LEFT, leader -> resultOf(nodeOf(leader).confChanges().addPeer(leader, 4)));
        assertConverges(LEFT);
    }

    /** Starts to add a replica on store 4, and holds its snapshot. */
    private CompletableFuture<Region> beginAddingReplica() {
        compactLogs();
        start(4);
        lead(LEFT, 1);
        RegionPeer leader = leader(LEFT);
        ConfChangeCoordinator changes = nodeOf(leader).confChanges();
        stores.snapshots().hold();
        var added = changes.addPeer(leader, 4);
        stores.snapshots().awaitHeld(1);
        return added;
    }

    @Test
    void stoppingLeaderAbandonsAJoiningReplicaAndTransfersItsLeadership() {
        var _ = beginAddingReplica();
        RegionPeer stopping = leader(LEFT);

        nodeOf(stopping).drain();

        assertThat(stopping.isLeader()).isFalse();
        stores.snapshots().release();
    }

    @Test
    void splitWaitsForAJoiningReplica() {
        var added = beginAddingReplica();
        RegionPeer leader = leader(LEFT);

        assertThatThrownBy(() ->
                        resultOf(nodeOf(leader).rangeChanges().split(leader, SPLIT_KEY, false)))
                .isInstanceOf(RegionException.class);
        stores.snapshots().release();
        added.join();

        assertConverges(LEFT, split());
    }

    @Test
    void abandonedJoiningReplicaDoesNotBlockTheChild() {
        var _ = beginAddingReplica();
        stop(1);
        long child = split();
        stores.snapshots().release();
        start(1);

        for (long region : List.of(child, LEFT)) {
            onLeader(region, leader -> resultOf(nodeOf(leader).confChanges().addPeer(leader, 4)));
        }

        assertConverges(LEFT, child);
    }

    /** Returns the plan that makes store 3 the only replica of a region. */
    private static RegionRecovery.Builder planOf(Region region) {
        RegionRecovery.Builder plan =
                RegionRecovery.newBuilder()
                        .setRegion(region)
                        .setSource(Objects.requireNonNull(RegionDescriptors.peerOn(region, 3)))
                        .setTerm(1_000)
                        .setVersionBase(1_000);
        plan.getRegionBuilder()
                .clearPeers()
                .addPeersBuilder()
                .setStoreId(3)
                .setId(1_000 + region.getId());
        plan.getRegionBuilder().getEpochBuilder().setConfVersion(1_000);
        return plan;
    }

    /** Repeats the plans on store 3 as PD does, and then restarts that store. */
    private void executeAndRestart(List<RegionRecovery> plans) {
        RegionRecoverer recoverer = stores.node(3).recoverer();
        eventually(() -> {
            recoverer.start(plans);
            return plans.stream()
                    .allMatch(plan ->
                            replica(3, plan.getRegion().getId())
                                    .filter(RegionPeer::isLeader)
                                    .isPresent());
        });
        stop(3);
        start(3);
    }

    /** Loses stores 1 and 2. A restart interrupts the recovery after each region. */
    private void recoverOnThirdStore(RegionRecovery.Builder... builders) {
        stop(1);
        stop(2);
        start(3);
        List<RegionRecovery> plans =
                Stream.of(builders).map(RegionRecovery.Builder::build).toList();
        for (int first = plans.size() - 1; first >= 0; first--) { // a plan may depend on later ones
            executeAndRestart(plans.subList(first, plans.size()));
        }

        assertConverges(plans.stream().map(plan -> plan.getRegion().getId()).toArray(Long[]::new));
        for (RegionRecovery plan : plans) {
            RegionPeer leader = leader(plan.getRegion().getId());
            assertThat(leader.range()).isEqualTo(RegionDescriptors.rangeOf(plan.getRegion()));
            assertThat(stores.node(3).engine().applyState(leader.id()).versionBase())
                    .isEqualTo(1_000);
        }
    }

    @Test
    void unsafeRecoveryGivesAChildTheKeysOfAParentThatMissedTheSplit() {
        assertConverges(LEFT);
        stop(3);
        long child = split();
        recoverOnThirdStore(
                planOf(leader(child).descriptor()).setParentRegionId(LEFT),
                planOf(leader(LEFT).descriptor()));
    }

    @Test
    void deadlineOfAMergedRangeHoldsThroughASnapshotAndAnUnsafeRecovery() {
        Bytes key = Bytes.utf8("ttl");
        long ttlMillis = Duration.ofHours(1).toMillis();
        long source = split();
        assertConverges(LEFT, source);
        lead(LEFT, 1);
        RegionPeer target = leader(LEFT);
        target.clock().resetTo(10 * ttlMillis);
        target.propose(new RaftCommand.Tick()).join();
        var put =
                new RaftCommand.Write(
                        new Command.CasPut(key, key, new ExpiryChange.After(ttlMillis)));
        onLeader(source, leader -> leader.propose(put).join());
        MergeSource attempt = freeze(source);
        stop(3);
        commit(attempt);
        CasValue merged = Objects.requireNonNull(stores.node(1).engine().getVersioned(key));
        compactLogs();
        start(3);
        assertConverges(LEFT);
        assertThat(stores.node(3).engine().getVersioned(key)).isEqualTo(merged);

        stop(3);
        long child = split();
        recoverOnThirdStore(
                planOf(leader(child).descriptor()).setParentRegionId(LEFT),
                planOf(leader(LEFT).descriptor()));

        assertThat(stores.node(3).engine().getVersioned(key)).isEqualTo(merged);
    }

    @Test
    void unsafeRecoveryAbortsAnUndecidedMerge() {
        long child = split();
        freeze(child);
        List<Region> before = List.of(leader(child).descriptor(), leader(LEFT).descriptor());
        stop(3);
        recoverOnThirdStore(planOf(before.get(0)), planOf(before.get(1)));
    }

    @Test
    void unsafeRecoveryCompletesAMergeThatTheSurvivorMissed() {
        MergeSource attempt = freeze(split());
        stop(3);
        commit(attempt);
        recoverOnThirdStore(planOf(leader(LEFT).descriptor()).setCommitMerge(true));
    }

    @Test
    void regionSplitsWhileItsSnapshotAndThatOfItsChildAreInFlight() {
        long child = split();
        assertConverges(LEFT, child);
        stop(3);
        compactLogs();
        compactLogs(child, "x");
        stores.snapshots().hold();
        start(3);
        stores.snapshots().awaitHeld(2);

        long second = split(LEFT, Bytes.utf8("f"));
        long third = split(child, Bytes.utf8("t"));
        put(second, "g");
        put(third, "y");
        stores.snapshots().release();

        assertConverges(LEFT, child, second, third);
    }

    @Test
    void snapshotFromBeforeASplitDoesNotOverwriteTheChild() {
        stop(3);
        compactLogs();
        stores.snapshots().hold();
        start(3);
        stores.snapshots().awaitHeld(1);

        long child = split();
        put(child, "y");
        stores.snapshots().release();

        assertConverges(LEFT, child);
        assertThat(has(3, "y")).isTrue();
    }

    @Test
    void frozenSourceIsReleasedAlthoughPdDisputesItsPeers() {
        long child = split();
        freeze(child);
        leader(child).metadata().assumeMembership(leader(child).descriptor());
        unlock.complete(true);
        put(child, "y");
    }

    @Test
    void idleRegionsMergeOnAStoreWhoseSnapshotEndedWithAnElection() {
        long child = split();
        start(4);
        for (long region : List.of(LEFT, child)) {
            lead(region, 2);
            lead(region, 3);
            onLeader(region, leader -> leader.group().snapshot().thenApply(_ -> true).join());
            onLeader(region, leader -> resultOf(nodeOf(leader).confChanges().addPeer(leader, 4)));
        }
        lead(LEFT, 4);

        merge(child);

        assertConverges(LEFT);
    }
}
