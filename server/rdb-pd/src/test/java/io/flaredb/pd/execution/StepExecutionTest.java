package io.flaredb.pd.execution;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.heartbeat;
import static io.flaredb.pd.driver.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.driver.Requests;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests scheduling on a real placement driver with an injected clock. The test plays the stores,
 * which execute one stage of a step per heartbeat.
 */
class StepExecutionTest {
    private static final int DOWN_SECONDS = 30;

    @TempDir Path directory;

    private final AtomicLong nanos = new AtomicLong();
    private final Set<Long> running = new TreeSet<>();
    private final Set<Long> rejecting = new HashSet<>();
    private final Set<Long> stalled = new HashSet<>();
    private final Set<Long> catchingUp = new HashSet<>();
    private final List<SimulatedRegion> regions = new ArrayList<>();
    private final List<String> changes = new ArrayList<>();
    private final List<Inconsistency> findings = new ArrayList<>(); // of store 1
    private boolean copying; // all additions are in progress
    private boolean mergesFail;
    private PdNode node;
    private PlacementDriver driver;

    private final class SimulatedRegion {
        Region region;
        Peer leader;
        long term = 1;
        long sizeBytes;
        String error = "";
        RegionHeartbeatResponse instruction = RegionHeartbeatResponse.getDefaultInstance();

        SimulatedRegion(Region region) {
            this.region = region;
            this.leader = region.getPeers(0);
        }

        List<Long> stores() {
            return region.getPeersList().stream().map(Peer::getStoreId).toList();
        }

        void tick() {
            if (!running.contains(leader.getStoreId())) {
                electOther();
            }
            boolean isBusy = copying && instruction.getReplace().hasAdd();
            if (!isBusy) {
                execute();
            }
            var heartbeat = heartbeat().setChangeRunning(isBusy);
            region.getPeersList().stream()
                    .filter(peer -> !running.contains(peer.getStoreId()))
                    .forEach(peer -> heartbeat.addUnresponsivePeerIds(peer.getId()));
            error = "";
            RegionHeartbeatResponse response = driver.regionHeartbeats().process(heartbeat.build());
            if (isBusy) {
                assertThat(response).isEqualTo(RegionHeartbeatResponse.getDefaultInstance());
            } else {
                instruction = response;
            }
        }

        RegionHeartbeatRequest.Builder heartbeat() {
            return RegionHeartbeatRequest.newBuilder()
                    .setClusterId(driver.clusterId())
                    .setRegion(region)
                    .setLeader(leader)
                    .setTerm(term)
                    .setApproximateSizeBytes(sizeBytes)
                    .setStepError(error);
        }

        private void execute() {
            ReplacePeer replace = instruction.getReplace();
            if (instruction.getMergeRegionId() != 0) {
                absorb(regions.get(regions.indexOf(this) + 1));
            } else if (instruction.hasTransferLeaderTo()) {
                leader = instruction.getTransferLeaderTo();
                term++;
            } else if (replace.hasAdd() && rejecting.contains(replace.getAdd().getStoreId())) {
                error = "the disk is full";
            } else if (replace.hasAdd()) {
                assertThat(replace.getEpoch()).isEqualTo(region.getEpoch());
                changes.add("add " + replace.getAdd().getStoreId());
                change(region.toBuilder().addPeers(replace.getAdd()));
            } else if (replace.getRemove().equals(leader)) {
                electOther();
            } else if (replace.hasRemove()) {
                changes.add("remove " + replace.getRemove().getStoreId());
                change(
                        region.toBuilder()
                                .removePeers(region.getPeersList().indexOf(replace.getRemove())));
            }
        }

        private void absorb(SimulatedRegion source) {
            assertThat(source.region.getId()).isEqualTo(instruction.getMergeRegionId());
            assertThat(source.stores()).hasSameElementsAs(stores());
            changes.add("merge");
            if (!mergesFail) {
                long version =
                        Math.max(
                                region.getEpoch().getVersion(),
                                source.region.getEpoch().getVersion());
                region =
                        Requests.atVersion(
                                version + 1,
                                region.toBuilder().setEndKey(source.region.getEndKey()).build());
                sizeBytes += source.sizeBytes;
                regions.remove(source);
            }
        }

        void split(String key, boolean autoMerge) {
            ByteString start = ByteString.copyFromUtf8(key);
            var ids =
                    driver.splits()
                            .allocate(
                                    AllocateSplitRequest.newBuilder()
                                            .setRegion(region)
                                            .setSplitKey(start)
                                            .build());
            Region next = Requests.atVersion(region.getEpoch().getVersion() + 1, region);
            region = next.toBuilder().setEndKey(start).build();
            regions.add(
                    regions.indexOf(this) + 1,
                    new SimulatedRegion(
                            next.toBuilder()
                                    .setId(ids.getRegionId())
                                    .setStartKey(start)
                                    .setAutoMerge(autoMerge)
                                    .clearPeers()
                                    .addAllPeers(ids.getPeersList())
                                    .build()));
        }

        void change(Region.Builder next) {
            next.getEpochBuilder().setConfVersion(region.getEpoch().getConfVersion() + 1);
            region = next.build();
        }

        private void electOther() {
            leader =
                    region.getPeersList().stream()
                            .filter(peer ->
                                    !peer.equals(leader) && running.contains(peer.getStoreId()))
                            .findFirst()
                            .orElseThrow();
            term++;
        }
    }

    private void start(int stores, String... splitKeys) {
        for (int store = 1; store <= stores; store++) {
            addStore(store);
            driver.registry().bootstrap(bootstrap(driver.clusterId(), store, 3, splitKeys));
        }
        driver.routes()
                .scan(KeyRange.ALL, 100)
                .forEach(route -> regions.add(new SimulatedRegion(route.getRegion())));
        run(12);
    }

    @BeforeEach
    void open() {
        TimeSource clock =
                new TimeSource(() -> 1_800_000_000_000L + nanos.get() / 1_000_000, nanos::get);
        node =
                PdNode.openInProcess(
                        directory,
                        PdOptions.defaults()
                                .withRegionMergeDelay(Duration.ofSeconds(20))
                                .withMaxStoreDownTime(Duration.ofSeconds(DOWN_SECONDS))
                                .withEnvironment(ServerEnvironment.DEFAULT.withClock(clock)),
                        failure -> {});
        driver = node.leader();
    }

    /** Starts a new term, which has only the committed metadata. */
    private void failOver() {
        node.close();
        open();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void addStore(long id) {
        driver.registry().register(register(new UUID(id, id), "127.0.0.1:" + id));
        running.add(id);
    }

    private void run(int seconds) {
        for (int i = 0; i < seconds; i++) {
            nanos.addAndGet(Duration.ofSeconds(1).toNanos());
            for (long store : running) {
                var request = heartbeat(driver.clusterId(), store).toBuilder();
                if (store == 1) {
                    request.getStatsBuilder().addAllInconsistencies(findings);
                }
                driver.storeHeartbeats()
                        .process(
                                request.setStalled(stalled.contains(store))
                                        .setCatchingUp(catchingUp.contains(store))
                                        .build());
            }
            List.copyOf(regions).forEach(SimulatedRegion::tick);
            driver.events().record();
        }
    }

    private void runUntil(BooleanSupplier condition) {
        for (int second = 0; !condition.getAsBoolean(); second++) {
            assertThat(second).as("steps in flight: %s", steps()).isLessThan(120);
            run(1);
        }
    }

    private List<ScheduledStep> steps() {
        return driver.scheduling().schedulers().getSchedulersList().stream()
                .flatMap(scheduler -> scheduler.getStepsList().stream())
                .toList();
    }

    private long replicasOn(long store) {
        return regions.stream().filter(region -> region.stores().contains(store)).count();
    }

    private long leadersOn(long store) {
        return regions.stream().filter(region -> region.leader.getStoreId() == store).count();
    }

    @Test
    void rebuildsReplicaOnlyAfterTheStoreIsDown() {
        start(4);
        running.remove(3L);
        run(DOWN_SECONDS);
        assertThat(driver.registry().store(3).getState())
                .isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        assertThat(steps()).isEmpty();

        run(5);

        assertThat(driver.registry().store(3).getState()).isEqualTo(StoreState.STORE_STATE_DOWN);
        assertThat(changes).containsExactly("add 4", "remove 3");
        assertThat(steps()).isEmpty();
    }

    @Test
    void leavesAllRegionsOfAStoreAloneIfItsDisputesExceedAReport() {
        start(4);
        for (int i = 0; i < 64; i++) {
            findings.add(Inconsistency.newBuilder().setRegionId(1_000 + i).build());
        }
        running.remove(3L);

        run(DOWN_SECONDS + 5);
        assertThat(changes).isEmpty();

        findings.removeLast();
        run(5);
        assertThat(changes).containsExactly("add 4", "remove 3");
    }

    /** A lost balancing move would leave a fourth replica, and a repeated one would add a fifth. */
    @Test
    void newLeaderFinishesAMoveWithoutRepeatingItOrReplacingAHealthyStore() {
        start(3, "m");
        copying = true;
        addStore(4);
        runUntil(() -> !steps().isEmpty());
        List<ScheduledStep> started = steps();
        assertThat(started).hasSize(1);
        run(1);

        nanos.addAndGet(Duration.ofSeconds(2 * DOWN_SECONDS).toNanos()); // no leader for this long
        failOver();
        regions.forEach(SimulatedRegion::tick); // before any store heartbeat
        run(2 * DOWN_SECONDS);
        assertThat(steps()).isEqualTo(started);

        copying = false;
        run(1);
        assertThat(changes).containsExactly("add 4");
        regions.forEach(
                region -> region.instruction = RegionHeartbeatResponse.getDefaultInstance());
        failOver();
        run(2 * DOWN_SECONDS);

        assertThat(changes)
                .containsExactly("add 4", "remove " + started.getFirst().getSourceStoreId());
        assertThat(steps()).isEmpty();
    }

    @Test
    void eventsSurviveFailoversAndShowAStoreThatDiedWithThePdLeader() {
        start(4);
        running.remove(1L);
        failOver();
        run(DOWN_SECONDS + 6);
        failOver();

        assertThat(driver.events().list())
                .map(EventRecord::getMessage)
                .containsSubsequence(
                        "store 1 at 127.0.0.1:1 has joined the cluster",
                        "PD member 1 was elected PD leader",
                        "region 1 elected a leader on store 2",
                        "store 1 at 127.0.0.1:1 is disconnected: no heartbeat for 11 s",
                        "region 1 started moving a replica from store 1 to store 4 (repair)",
                        "region 1 finished moving a replica from store 1 to store 4 (repair)");
    }

    @Test
    void trafficReportsAndUnchangedEventsWriteNoMetadata() {
        start(3);
        var heartbeat =
                heartbeat(driver.clusterId(), 1).toBuilder()
                        .setStats(StoreStats.newBuilder().setCapacityBytes(1).setWritable(true));
        driver.storeHeartbeats().process(heartbeat.build());
        MetadataStore metadata = node.leaderTerm().metadata();
        ClusterState state = metadata.current();
        List<EventRecord> events = metadata.events();

        driver.storeHeartbeats()
                .process(
                        heartbeat
                                .setTraffic(
                                        StoreTraffic.newBuilder().setDurationMs(2_000).setReads(9))
                                .build());
        driver.events().record();

        assertThat(metadata.current()).isSameAs(state);
        assertThat(metadata.events()).isSameAs(events);
    }

    @Test
    void newLeaderWaitsForTheFullDownTime() {
        start(4);
        running.remove(3L);
        run(DOWN_SECONDS - 1);
        failOver();
        run(DOWN_SECONDS - 1);
        assertThat(changes).isEmpty();
        run(6);
        assertThat(changes).containsExactly("add 4", "remove 3");
    }

    @Test
    void choosesAnotherTargetAfterRepeatedFailures() {
        start(5);
        rejecting.add(4L);
        driver.scheduling().decommission(3);
        run(3);
        assertThat(steps())
                .extracting(ScheduledStep::getLastError)
                .containsExactly("the disk is full");
        run(10);
        assertThat(changes).containsExactly("add 5", "remove 3");
        assertThat(driver.events().list())
                .filteredOn(EventRecord::getWarning)
                .map(EventRecord::getMessage)
                .singleElement()
                .asString()
                .startsWith("region 1 gave up moving a replica from store 3 to store 4");
    }

    @Test
    void removesTheTargetOfAMoveIfItIsLostHalfway() {
        start(4);
        driver.scheduling().decommission(3);
        runUntil(() -> !changes.isEmpty());
        regions.getFirst().instruction = RegionHeartbeatResponse.getDefaultInstance();
        running.remove(4L);
        driver.scheduling().cancelDecommission(3);
        run(DOWN_SECONDS + 5);
        assertThat(changes).containsExactly("add 4", "remove 4");
    }

    @Test
    void decommissionsAStoreIfEnoughRemain() {
        start(3, "g", "p");
        assertThatThrownBy(() -> driver.scheduling().decommission(1))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class)
                .hasMessageContaining("cannot decommission store 1: replicas is 3");
        assertThatThrownBy(() -> driver.scheduling().decommission(9))
                .isInstanceOf(PlacementDriverException.NotFound.class);
        assertThat(driver.registry().store(1).getLifecycle())
                .isEqualTo(StoreLifecycle.STORE_LIFECYCLE_ACTIVE);

        addStore(4);
        driver.scheduling().decommission(1);
        assertThat(driver.registry().store(1).getLifecycle())
                .isEqualTo(StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONING);
        assertThatThrownBy(() -> driver.scheduling().decommission(2))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class);
        failOver();
        runUntil(() ->
                driver.registry().store(1).getLifecycle()
                        == StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED);
        run(15);
        assertThat(regions)
                .allSatisfy(region ->
                        assertThat(region.stores()).containsExactlyInAnyOrder(2L, 3L, 4L));

        driver.scheduling().cancelDecommission(1);
        runUntil(() -> replicasOn(1) == 2);
    }

    @Test
    void pausedSchedulerStaysPausedInTheNextTerm() {
        start(3, "d", "h", "m");
        assertThatThrownBy(() -> driver.scheduling().setPaused("balance", true))
                .hasMessage(
                        "scheduler \"balance\" does not exist; the schedulers are repair, split, merge, balance-replicas, balance-leaders");
        driver.scheduling().setPaused("balance-replicas", true);
        addStore(4);
        failOver();
        run(20);
        assertThat(changes).isEmpty();

        driver.scheduling().setPaused("balance-replicas", false);
        run(40);
        assertThat(List.of(1L, 2L, 3L, 4L))
                .allMatch(store -> replicasOn(store) == 3 && leadersOn(store) == 1);
        assertThat(changes).hasSize(6);
    }

    @Test
    void returnsLeadersToAStoreOnlyAfterItsStallHasEnded() {
        start(3, "g", "p");
        stalled.add(1L);
        regions.getFirst().electOther();
        run(20);
        assertThat(leadersOn(1)).isZero();
        stalled.clear();
        runUntil(() -> leadersOn(1) == 1);
    }

    @Test
    void returnsNoLeaderToAStoppingStoreThatALaterHeartbeatOfTheBatchReveals() {
        start(3, "g", "p");
        SimulatedRegion moved = regions.getLast();
        moved.electOther();
        nanos.addAndGet(Duration.ofSeconds(1).toNanos());

        var _ =
                driver.regionHeartbeats()
                        .processAll(
                                regions.stream()
                                        .filter(each ->
                                                each.leader.getStoreId()
                                                        == moved.leader.getStoreId())
                                        .map(each -> each.heartbeat().build())
                                        .toList());

        assertThat(steps()).isEmpty();
    }

    @Test
    void returnsLeadersToAStoreOnlyAfterItHasCaughtUp() {
        start(3, "g", "p");
        catchingUp.add(1L);
        regions.getFirst().electOther();
        run(30);
        assertThat(leadersOn(1)).isZero();
        catchingUp.clear();
        runUntil(() -> leadersOn(1) == 1);
    }

    @Test
    void followsTheConfiguredReplicaCountAndKeepsAnOperatorsReplica() {
        start(5);
        assertThatThrownBy(() -> driver.scheduling().setReplicas(6))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class);
        assertThatThrownBy(() -> driver.scheduling().setReplicas(0))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class);
        SimulatedRegion region = regions.getFirst();
        driver.scheduling().setReplicas(5);
        runUntil(() -> region.stores().size() == 5);
        driver.scheduling().setReplicas(3);
        failOver();
        runUntil(() -> region.stores().size() == 3);
        run(2);

        long spare =
                running.stream().filter(store -> replicasOn(store) == 0).findFirst().orElseThrow();
        region.change(
                region.region.toBuilder()
                        .addPeers(
                                Peer.newBuilder()
                                        .setId(driver.allocatePeerId())
                                        .setStoreId(spare)));
        run(20);
        assertThat(region.stores()).hasSize(4);
    }

    @Test
    void mergesOnlyAutomaticSplitsAndNotSoonAfterASplitOrAFailover() {
        start(3);
        regions.getLast().split("g", false);
        regions.getLast().split("p", true);
        run(18);
        failOver();
        run(18);
        assertThat(changes).isEmpty();

        run(15);

        assertThat(changes).containsExactly("merge");
        assertThat(driver.routes().scan(KeyRange.ALL, 9)).hasSize(2);
        assertThat(steps()).isEmpty();
    }

    @Test
    void movesSmallNeighborsToTheSameStoresAndMergesThem() {
        start(6);
        regions.getLast().split("g", true);
        regions.forEach(region -> region.sizeBytes = 300 << 20);
        run(50);
        assertThat(regions.getFirst().stores())
                .doesNotContainAnyElementsOf(regions.getLast().stores());
        List<Long> storesOfLarger = regions.getLast().stores();
        changes.clear();

        regions.getFirst().sizeBytes = 100 << 20;
        runUntil(() -> regions.size() == 1);

        assertThat(regions.getFirst().stores()).hasSameElementsAs(storesOfLarger);
        assertThat(changes).hasSize(7);
    }

    @Test
    void backsOffFromAFailingMerge() {
        start(3);
        mergesFail = true;
        regions.getLast().split("g", true);

        run(80);

        assertThat(changes).containsExactly("merge", "merge", "merge");
    }
}
