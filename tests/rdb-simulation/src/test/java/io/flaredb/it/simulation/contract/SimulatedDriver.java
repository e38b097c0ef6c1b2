package io.flaredb.it.simulation.contract;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.simulation.raft.RaftSettings;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.raft.SimulatedHost;
import io.flaredb.it.simulation.world.SimulatedNetwork;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.storage.engine.StorageEngine;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BooleanSupplier;

/** Runs the double in virtual time, which passes only in {@link #await}. */
final class SimulatedDriver implements RaftDriver {
    private static final long NEVER_NANOS = 3_600 * SECOND;

    private final World world;
    private final SimulatedHost.Shared shared;
    private final Map<Long, StorageEngine> engines = new HashMap<>();
    private final Map<Long, SimulatedGroup<Long>> groups = new HashMap<>();
    private final Set<String> isolatedHosts = new HashSet<>();

    SimulatedDriver(World world, RaftSettings settings) {
        this.world = world;
        var network = new SimulatedNetwork(world);
        var _ =
                network.block(
                        (from, to) -> isolatedHosts.contains(from) || isolatedHosts.contains(to));
        this.shared =
                new SimulatedHost.Shared(network, settings, (region, index, result, after) -> {});
    }

    @Override
    public StorageEngine engine(long store) {
        return engines.computeIfAbsent(
                store, _ -> StorageEngine.open(world.newDirectory(), STORAGE));
    }

    @Override
    public RaftGroup<Long> start(long store, RaftConfiguration initial, RecordingMachine machine) {
        SimulatedHost host = shared.hosts().get(store);
        if (host == null) {
            host =
                    new SimulatedHost(
                            shared,
                            new SimulatedProcess(world, hostOf(store)),
                            engine(store),
                            store);
        }
        setTimeoutsEnabled(store, false);
        groups.put(store, (SimulatedGroup<Long>) host.start(REGION, store, initial, machine));
        return group(store);
    }

    private static String hostOf(long store) {
        return "store" + store;
    }

    private SimulatedGroup<Long> group(long store) {
        return Objects.requireNonNull(groups.get(store));
    }

    @Override
    public void setTimeoutsEnabled(long store, boolean enabled) {
        Objects.requireNonNull(shared.hosts().get(store))
                .setElectionTimeout(enabled ? SECOND : NEVER_NANOS);
    }

    @Override
    public void timeOutTransfer(long store) {
        setTimeoutsEnabled(store, true);
        await(group(store)::isElected);
        setTimeoutsEnabled(store, false);
    }

    @Override
    public void setIsolated(long store, boolean isolated) {
        if (isolated) {
            isolatedHosts.add(hostOf(store));
        } else {
            isolatedHosts.remove(hostOf(store));
        }
    }

    @Override
    public void acceptEntriesThrough(long store, long index) {
        group(store).acceptEntriesThrough(index);
    }

    @Override
    public void whileApplyStalls(long store, Runnable action) {
        group(store).stallApply(20 * SECOND);
        action.run();
    }

    @Override
    public void whileAppendsStall(long store, Runnable action) {
        action.run();
    }

    @Override
    public void await(BooleanSupplier condition) {
        world.runWhile(60 * SECOND, () -> !condition.getAsBoolean());
        assertThat(world.violation()).isNull();
        assertThat(condition.getAsBoolean()).as("the awaited condition, with %s", groups).isTrue();
    }

    @Override
    public void close() {
        engines.values().forEach(StorageEngine::close);
    }
}
