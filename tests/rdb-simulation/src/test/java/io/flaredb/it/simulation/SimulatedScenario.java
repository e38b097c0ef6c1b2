package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.raft.RaftSettings;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * The steps of scripted schedules on the simulated cluster. Unlike a seed, a script survives
 * changes of the code.
 */
abstract class SimulatedScenario {
    private static final long BYTES_PER_KEY = 600L << 20;

    @SuppressWarnings("NullAway.Init")
    SimulatedCluster cluster;

    void simulate(int stores, Runnable scenario) {
        World run =
                SimulationRun.inNewWorld(
                        1,
                        world -> {
                            try (var started =
                                    new SimulatedCluster(
                                            world,
                                            stores,
                                            new InitialRegions(3, List.of()),
                                            BYTES_PER_KEY,
                                            RaftSettings.PLAIN)) {
                                cluster = started;
                                world.run(SECOND / 2);
                                scenario.run();
                            } finally {
                                world.trace().forEach(System.out::println);
                            }
                        });
        assertThat(run.violation()).isNull();
    }

    void runUntil(BooleanSupplier condition) {
        long endNanos = cluster.world.nowNanos() + 300 * SECOND;
        while (!condition.getAsBoolean()) {
            assertThat(cluster.world.violation()).isNull();
            assertThat(cluster.world.nowNanos()).as("virtual time").isLessThan(endNanos);
            cluster.world.run(SECOND / 100);
        }
    }

    <T> T complete(CompletableFuture<T> future) {
        runUntil(future::isDone);
        return future.join();
    }

    /** Runs until the schedulers have had time to start a step, and have finished all. */
    void awaitSchedulers() {
        long before;
        do {
            before = count("PeerAddition FINISHED");
            cluster.world.run(12 * SECOND);
            SimulationRun.awaitConvergence(cluster, List.of());
        } while (count("PeerAddition FINISHED") != before);
    }

    long count(String state) {
        return cluster.world.counts().getOrDefault(state, 0L);
    }

    RegionPeer leaderOf(String key) {
        Predicate<RegionPeer> owns = leader -> leader.range().contains(Bytes.utf8(key));
        runUntil(() -> cluster.leaders().stream().anyMatch(owns));
        return cluster.leaders().stream().filter(owns).findFirst().orElseThrow();
    }

    CompletableFuture<?> split(String key) {
        RegionPeer leader = leaderOf(key);
        return cluster.storeOf(leader).node().rangeChanges().split(leader, Bytes.utf8(key), true);
    }

    CompletableFuture<?> merge(String targetKey, String sourceKey) {
        long source = leaderOf(sourceKey).id().value();
        RegionPeer target = leaderOf(targetKey);
        return cluster.storeOf(target).node().rangeChanges().merge(target, source);
    }

    void put(String key) {
        complete(
                leaderOf(key)
                        .propose(
                                new RaftCommand.Write(
                                        new Command.CasPut(
                                                Bytes.utf8(key), Bytes.EMPTY, ExpiryChange.KEEP))));
    }

    void setPaused(String scheduler, boolean paused) {
        cluster.pd.driver().scheduling().setPaused(scheduler, paused);
    }

    void electFollower(RegionId region) {
        cluster.replicas().stream()
                .filter(replica -> replica.id().equals(region) && !replica.isLeader())
                .findFirst()
                .flatMap(SimulatedCluster::groupOf)
                .ifPresent(SimulatedGroup::forceElection);
    }

    void pauseSchedulers() {
        cluster.world.run(5 * SECOND);
        List.of("merge", "balance-replicas", "balance-leaders")
                .forEach(name -> setPaused(name, true));
    }

    CompletableFuture<Region> addPeer(String key, long store) {
        RegionPeer leader = leaderOf(key);
        return cluster.storeOf(leader).node().confChanges().addPeer(leader, store);
    }

    void removePeer(String key, long store) {
        RegionPeer leader = leaderOf(key);
        complete(cluster.storeOf(leader).node().confChanges().removePeer(leader, store, true));
    }

    void lead(String key, long store) {
        RegionPeer leader = leaderOf(key);
        complete(cluster.storeOf(leader).node().confChanges().transferLeader(leader, store));
    }

    /** Creates a region for each key, led by the stores in turn. */
    void createRegions(String... keys) {
        pauseSchedulers();
        for (int i = 1; i < keys.length; i++) {
            complete(split(keys[i]));
        }
        cluster.world.run(3 * SECOND);
        for (int i = 0; i < keys.length; i++) {
            lead(keys[i], i % 3 + 1);
        }
        cluster.world.run(3 * SECOND);
    }

    <Q, R> CompletableFuture<R> send(KvMethod<Q, R> method, Q request, String key) {
        return new SimulatedClient(cluster, new SimulatedProcess(cluster.world, "client"))
                .execute(method, request, Bytes.utf8(key), 30 * SECOND);
    }

    /** Writes keys, which must be in order, in one transaction. */
    CompletableFuture<CommitResponse> commit(String... keys) {
        return send(KvMethod.COMMIT, commitRequest(keys), keys[0]);
    }

    static CommitRequest commitRequest(String... keys) {
        var request = CommitRequest.newBuilder();
        for (String key : keys) {
            request.addOperationsBuilder()
                    .setKey(ByteString.copyFromUtf8(key))
                    .setPut(ByteString.EMPTY);
        }
        return request.build();
    }

    /** Holds the steps of a store whose kind has a certain name, until the result is run. */
    Runnable hold(long store, Predicate<String> kinds) {
        return cluster.world.steps.hold(step ->
                step.process() == cluster.store(store).process()
                        && kinds.test(step.kind().toString()));
    }

    void stallApply(String key, long nanos) {
        SimulatedCluster.groupOf(leaderOf(key)).orElseThrow().stallApply(nanos);
    }

    boolean hasLocks(String key) {
        return leaderOf(key).stateMachine().transactions().hasLocks();
    }
}
