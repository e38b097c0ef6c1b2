package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.fault.Nemesis;
import io.flaredb.it.simulation.fault.Theme;
import io.flaredb.it.simulation.raft.RaftSettings;
import io.flaredb.it.simulation.world.FailureLog;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.InitialRegions;
import io.flaredb.storage.FailPoint;
import io.flaredb.testfaults.DirectoryCopy;
import io.flaredb.testlog.MemoryDirectories;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/** One seed: load and faults in virtual time, a recovery without faults, and the checks. */
final class SimulationRun {
    private static final long MIN_FAULT_NANOS = 40 * SECOND;
    private static final long MAX_FAULT_NANOS = 240 * SECOND;

    /** Gives all seeds a similar cost. */
    private static final long MAX_EVENTS = 60_000;

    private static final int MAX_CLIENTS = 10;
    private static final int RECOVERY_SECONDS = 300;

    private static final List<Function<SimulatedCluster, SimulatedWorkload>> WORKLOADS =
            listWorkloads();

    private SimulationRun() {}

    /** Lists each workload as often as its share of the product's code suggests. */
    private static List<Function<SimulatedCluster, SimulatedWorkload>> listWorkloads() {
        List<Function<SimulatedCluster, SimulatedWorkload>> all = new ArrayList<>();
        all.addAll(Collections.nCopies(4, SimulatedTransactions::new));
        all.addAll(Collections.nCopies(3, SimulatedEtcd::new));
        all.addAll(Collections.nCopies(2, SimulatedLeases::new));
        all.addAll(Collections.nCopies(2, SimulatedWatches::new));
        all.add(SimulatedRegisters::new);
        all.add(SimulatedCounters::new);
        all.add(SimulatedExpiry::new);
        return all;
    }

    /** Returns the trace, the coverage and the violation of a seed. */
    static World execute(long seed) {
        return inNewWorld(seed, SimulationRun::run);
    }

    private static void run(World world) {
        Theme theme = Theme.choose(world);
        int stores = theme.chooseStores(world);
        int replicas = stores > 5 && world.chance(0.7) ? 5 : 3;
        List<Bytes> splitKeys =
                Stream.of("c", "f").filter(_ -> world.chance(0.65)).map(Bytes::utf8).toList();
        long bytesPerKey = world.between(1 << 20, 64 << 20);
        try (var cluster =
                new SimulatedCluster(
                        world,
                        stores,
                        new InitialRegions(replicas, splitKeys),
                        bytesPerKey,
                        RaftSettings.random(world))) {
            cluster.setRouteEvictionProbability(world.pick(List.of(0.02, 0.5, 0.9)));
            Nemesis nemesis = new Nemesis(cluster, theme, SimulatedWorkload.LETTERS);
            FailPoint.OBSERVER.set(nemesis::onFailPoint);
            try {
                run(cluster, nemesis, theme);
            } finally {
                FailPoint.OBSERVER.remove();
            }
        }
    }

    /** Runs a scenario. Its files are kept in memory if possible, where an fsync costs nothing. */
    static World inNewWorld(long seed, Consumer<World> scenario) {
        try {
            Path directory = MemoryDirectories.create("simulation");
            try {
                World world = new World(seed, directory);
                FailureLog.observe(world, () -> scenario.accept(world));
                return world;
            } finally {
                DirectoryCopy.delete(directory);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void run(SimulatedCluster cluster, Nemesis nemesis, Theme theme) {
        World world = cluster.world;
        boolean isBusy = theme.choosesBusyClients(world);
        List<SimulatedWorkload> workloads =
                chooseWorkloads(world, theme, isBusy).stream()
                        .map(each -> each.apply(cluster))
                        .toList();
        world.run(SECOND); // the stores register in the order of their IDs
        int maxClients = Math.max(3, MAX_CLIENTS / workloads.size());
        for (SimulatedWorkload workload : workloads) {
            workload.start(
                    isBusy ? world.random().nextInt(2, maxClients + 1) : world.random().nextInt(2));
        }
        nemesis.run(() ->
                world.nowNanos() < MIN_FAULT_NANOS
                        || (world.nowNanos() < MAX_FAULT_NANOS
                                && world.nextSequence() < MAX_EVENTS));

        cluster.setRouteEvictionProbability(0); // it makes every retry forget the leader
        workloads.forEach(SimulatedWorkload::stop);
        awaitConvergence(cluster, workloads);
        workloads.forEach(SimulatedWorkload::startFinalReads);
        awaitConvergence(cluster, workloads);
        if (world.violation() == null) {
            workloads.forEach(SimulatedWorkload::check);
        }
        world.trace("checker", "the run ends after " + world.nextSequence() + " events");
    }

    /** A single workload is the cheapest per fault, but some bugs need the keys of another. */
    private static List<Function<SimulatedCluster, SimulatedWorkload>> chooseWorkloads(
            World world, Theme theme, boolean isBusy) {
        if (theme == Theme.RANGES && world.chance(0.4)) { // splits and merges move their state
            return List.of(world.chance(0.5) ? SimulatedLeases::new : SimulatedWatches::new);
        }
        if (!isBusy) {
            return List.of(
                    world.chance(0.5) ? SimulatedRegisters::new : SimulatedTransactions::new);
        }
        return Stream.generate(() -> world.pick(WORKLOADS))
                .limit(world.pick(List.of(1, 1, 1, 2, 3)))
                .distinct()
                .toList();
    }

    /** Runs the cluster until no work remains, and compares the replicas. */
    static void awaitConvergence(SimulatedCluster cluster, List<SimulatedWorkload> workloads) {
        Convergence convergence = new Convergence(cluster);
        World world = cluster.world;
        for (int stalledSeconds = 0; stalledSeconds < RECOVERY_SECONDS; ) {
            long before = progressOf(workloads);
            world.run(SECOND);
            if (stalledSeconds == RECOVERY_SECONDS / 2) {
                cluster.damage.resolveDispute();
            }
            stalledSeconds = progressOf(workloads) > before ? 0 : stalledSeconds + 1;
            if (world.violation() != null) {
                return;
            }
            if (workloads.stream().allMatch(SimulatedWorkload::isIdle)
                    && convergence.pending().isEmpty()) {
                convergence.checkData();
                return;
            }
        }
        cluster.traceReplicas();
        List<String> pending = new ArrayList<>(convergence.pending());
        workloads.forEach(each -> pending.addAll(each.unfinished()));
        world.fail("no recovery within " + RECOVERY_SECONDS + " s: " + String.join("; ", pending));
    }

    private static long progressOf(List<SimulatedWorkload> workloads) {
        return workloads.stream().mapToLong(SimulatedWorkload::progress).sum();
    }
}
