package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/** Scripted schedules on the simulated cluster. Unlike a seed, they survive changes of the code. */
class SimulatedScenariosTest {
    private static final long BYTES_PER_KEY = 600L << 20;

    @SuppressWarnings("NullAway.Init") // each test chooses its size
    private SimulatedCluster cluster;

    private void simulate(int stores, Runnable scenario) {
        World run =
                SimulationRun.inNewWorld(
                        1,
                        world -> {
                            try (var started =
                                    new SimulatedCluster(world, stores, List.of(), BYTES_PER_KEY)) {
                                cluster = started;
                                world.run(SECOND / 2);
                                scenario.run();
                            } finally {
                                world.trace().forEach(System.out::println);
                            }
                        });
        assertThat(run.violation()).isNull();
    }

    private void runUntil(BooleanSupplier condition) {
        long endNanos = cluster.world.nowNanos() + 300 * SECOND;
        while (!condition.getAsBoolean()) {
            assertThat(cluster.world.violation()).isNull();
            assertThat(cluster.world.nowNanos()).as("virtual time").isLessThan(endNanos);
            cluster.world.run(SECOND / 100);
        }
    }

    private <T> T complete(CompletableFuture<T> future) {
        runUntil(future::isDone);
        return future.join();
    }

    /** Runs until the schedulers have had time to start a step, and have finished all. */
    private void awaitSchedulers() {
        long before;
        do {
            before = count("PeerAddition FINISHED");
            cluster.world.run(12 * SECOND);
            SimulationRun.awaitConvergence(cluster, List.of());
        } while (count("PeerAddition FINISHED") != before);
    }

    private long count(String state) {
        return cluster.world.counts().getOrDefault(state, 0L);
    }

    private RegionPeer leaderOf(String key) {
        Predicate<RegionPeer> owns = leader -> leader.range().contains(Bytes.utf8(key));
        runUntil(() -> cluster.leaders().stream().anyMatch(owns));
        return cluster.leaders().stream().filter(owns).findFirst().orElseThrow();
    }

    private CompletableFuture<?> split(String key) {
        RegionPeer leader = leaderOf(key);
        return cluster.storeOf(leader).node().rangeChanges().split(leader, Bytes.utf8(key), true);
    }

    private CompletableFuture<?> merge(String targetKey, String sourceKey) {
        long source = leaderOf(sourceKey).id().value();
        RegionPeer target = leaderOf(targetKey);
        return cluster.storeOf(target).node().rangeChanges().merge(target, source);
    }

    private void put(String key) {
        complete(
                leaderOf(key)
                        .propose(
                                new RaftCommand.Write(
                                        new Command.CasPut(Bytes.utf8(key), Bytes.EMPTY))));
    }

    private void protect(String prefix) {
        cluster.pd
                .driver()
                .setRegionSetting(
                        SetRegionSettingRequest.newBuilder()
                                .setProtectPrefix(ByteString.copyFromUtf8(prefix))
                                .build());
    }

    private void setPaused(String scheduler, boolean paused) {
        cluster.pd.driver().scheduling().setPaused(scheduler, paused);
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
        cluster.observe((_, _) -> {
            if (remaining.decrementAndGet() == 0) {
                regions.forEach(this::electFollower);
            }
        });
        operation.run();
        SimulationRun.awaitConvergence(cluster, List.of());
        return remaining.getAndSet(0) <= 0;
    }

    private void electFollower(RegionId region) {
        cluster.replicas().stream()
                .filter(replica -> replica.id().equals(region) && !replica.isLeader())
                .findFirst()
                .flatMap(SimulatedCluster::groupOf)
                .ifPresent(SimulatedGroup::forceElection);
    }

    private void pauseSchedulers() {
        cluster.world.run(5 * SECOND);
        List.of("merge", "balance-replicas", "balance-leaders")
                .forEach(name -> setPaused(name, true));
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
                    cluster.world.run(10 * SECOND);

                    assertThat(count("LeaderTransfer CHECKING_TARGET")).isPositive();
                    assertThat(count("LeaderTransfer DRAINING_PROPOSALS")).isZero();
                    put("a");
                });
    }
}
