package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.common.collect.Sets;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Injects faults at random times, when a procedure changes its state, and at fail points. Each seed
 * enables its own kinds and rates (Groce et al., "Swarm Testing", 2012), because some states need a
 * fault to be absent.
 */
final class FaultInjector {
    private enum Kind {
        CRASH,
        CRASH_OF_ALL_STORES,
        PAUSE,
        ISOLATION,
        ONE_WAY_PARTITION,
        PD_PARTITION,
        PD_FAILOVER,
        PD_FAILOVER_IN_COMMIT,
        ELECTION,
        LAGGING_REPLICA,
        SLOW_THREAD,
        /** A replica receives nothing until the others have compacted their logs. */
        MISSED_ENTRIES
    }

    private static final List<String> THREADS =
            List.of("control", "replica-lifecycle", "heartbeats", "proposals", "lock-waits");

    /** No lock is held at these points. */
    private static final Set<FailPoint> PREEMPTIBLE =
            Sets.difference(
                    Sets.union(
                            EnumSet.range(FailPoint.INSTALL_FETCHED, FailPoint.SPLIT_FLUSHED),
                            EnumSet.range(FailPoint.DESTROY_MARKED, FailPoint.DESTROYED)),
                    Set.of(FailPoint.INSTALL_HALF_INGESTED));

    /** A crash costs as much real time as several seconds of simulation. */
    private static final long NANOS_PER_CRASH = 8 * SECOND;

    private final SimulatedCluster cluster;
    private final World world;
    private final List<Kind> kinds = new ArrayList<>();
    private final Map<FailPoint, Long> hitsUntilCrash = new EnumMap<>(FailPoint.class);
    private final Map<String, Boolean> targetedStates = new HashMap<>();
    private final long intervalNanos;
    private final long maxDurationNanos;
    private final double targetedShare;
    private final double preemptionProbability;
    private int crashes;
    private boolean preempting;
    private boolean active;

    FaultInjector(SimulatedCluster cluster) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.intervalNanos = world.between(SECOND, 8 * SECOND);
        this.maxDurationNanos = world.between(2 * SECOND, 40 * SECOND);
        this.preemptionProbability = world.between(1, 40) / 200.0;
        this.targetedShare = world.between(5, 40) / 100.0;
        while (kinds.isEmpty()) {
            Stream.of(Kind.values()).filter(unused -> world.chance(0.5)).forEach(kinds::add);
        }
        Stream.of(FailPoint.values())
                .filter(unused -> world.chance(0.08))
                .forEach(point ->
                        hitsUntilCrash.put(
                                point, world.between(1, isInEveryWrite(point) ? 5_000 : 20)));
    }

    private static boolean isInEveryWrite(FailPoint point) {
        return point.compareTo(FailPoint.TRANSACTION_FINISHED) <= 0;
    }

    void start() {
        active = true;
        world.trace("faults", "enabled: " + kinds + ", crashes at " + hitsUntilCrash);
        world.setStallProbability(world.between(1, 100) / 20_000.0);
        cluster.network.setFaultProbability(world.between(1, 100) / 2_000.0);
        cluster.observe(this::onTransition);
        injectPeriodically();
    }

    /** Returns the time after which the last fault has ended. */
    long stop() {
        active = false;
        world.trace("faults", "stopped");
        world.setStallProbability(0);
        cluster.network.setFaultProbability(0);
        return maxDurationNanos;
    }

    private void injectPeriodically() {
        if (active) {
            inject(world.pick(cluster.stores), null);
            world.after(world.random().nextLong(intervalNanos), this::injectPeriodically);
        }
    }

    private void onTransition(SimulatedStore store, Procedure.Transition transition) {
        String state = transition.procedure() + " " + transition.state();
        // A state that repeats often must not keep the cluster down.
        if (active
                && targetedStates.computeIfAbsent(state, unused -> world.chance(targetedShare))
                && world.chance(15.0 / (20 + world.counts().getOrDefault(state, 0L)))) {
            world.after(
                    world.between(MILLISECOND / 100, 5 * MILLISECOND),
                    () ->
                            inject(
                                    world.chance(0.4) ? store : world.pick(cluster.stores),
                                    transition.region()));
        }
    }

    void onFailPoint(FailPoint point) {
        for (SimulatedStore store : cluster.stores) {
            if (!active || !store.process().isRunning()) {
                continue;
            }
            if (hitsUntilCrash.containsKey(point)
                    && hitsUntilCrash.merge(point, -1L, Long::sum) == 0) {
                world.reached("fault CRASH_AT_FAIL_POINT");
                world.reached("crash at " + point);
                store.process().trace("reaches " + point);
                store.crash(durationNanos());
            } else if (PREEMPTIBLE.contains(point)
                    && !preempting
                    && world.chance(preemptionProbability)) {
                preempt(store, point);
            }
        }
    }

    /**
     * Suspends the current thread while all others continue. It resumes before another could wait
     * for it.
     */
    private void preempt(SimulatedStore store, FailPoint point) {
        SimulatedProcess process = store.process();
        boolean isDestroying = point.name().startsWith("DESTROY");
        BooleanSupplier mayWait =
                () ->
                        process.isAlive()
                                && (isDestroying
                                        || store.procedures().stream()
                                                .noneMatch(each ->
                                                        each.state().name().equals("DESTROYING")));
        if (store.isUp() && mayWait.getAsBoolean()) {
            world.reached("fault PREEMPTION");
            process.trace("has a thread that stops at " + point);
            preempting = true;
            world.runWhile(durationNanos() / 2, mayWait);
            preempting = false;
            process.trace("continues after " + point);
        }
    }

    private long durationNanos() {
        return world.between(100 * MILLISECOND, maxDurationNanos);
    }

    private void inject(SimulatedStore store, @Nullable RegionId preferred) {
        Kind kind = world.pick(kinds);
        int victims =
                kind == Kind.CRASH_OF_ALL_STORES
                        ? cluster.stores.size()
                        : kind == Kind.CRASH ? 1 : 0;
        if (!active
                || store.replicas().isEmpty()
                || crashes + victims > 1 + world.nowNanos() / NANOS_PER_CRASH) {
            return;
        }
        crashes += victims;
        String thread = world.pick(THREADS);
        SimulatedProcess process = store.process();
        long nanos = durationNanos();
        RegionPeer replica =
                store.replicas().stream()
                        .filter(each -> each.id().equals(preferred) && world.chance(0.7))
                        .findFirst()
                        .orElseGet(() -> world.pick(store.replicas()));
        List<String> others =
                cluster.stores.stream()
                        .filter(each -> each != store)
                        .map(each -> each.process().host())
                        .toList();
        String duration = " for " + nanos / MILLISECOND + " ms";
        String target = " of region " + replica.id() + " on " + process.host();
        world.reached("fault " + kind);
        world.trace(
                "faults",
                kind
                        + switch (kind) {
                            case CRASH, PAUSE, ISOLATION, ONE_WAY_PARTITION, PD_PARTITION ->
                                    " of " + process.host() + duration;
                            case PD_FAILOVER, PD_FAILOVER_IN_COMMIT, CRASH_OF_ALL_STORES -> "";
                            case ELECTION -> target;
                            case LAGGING_REPLICA, MISSED_ENTRIES -> target + duration;
                            case SLOW_THREAD -> " " + thread + " of " + process.host() + duration;
                        });
        switch (kind) {
            case CRASH -> store.crash(nanos);
            case CRASH_OF_ALL_STORES ->
                    cluster.stores.forEach(each -> each.crash(durationNanos() / 4));
            case PAUSE -> process.pause(nanos);
            case ISOLATION -> {
                for (String other : others) {
                    cluster.network.block(process.host(), other, nanos);
                    cluster.network.block(other, process.host(), nanos);
                }
            }
            case ONE_WAY_PARTITION ->
                    cluster.network.block(process.host(), world.pick(others), nanos);
            case PD_PARTITION ->
                    cluster.network.block(process.host(), cluster.pd.process().host(), nanos);
            case PD_FAILOVER -> cluster.pd.failOver(nanos / 4);
            case PD_FAILOVER_IN_COMMIT -> cluster.pd.failInNextCommit();
            case ELECTION ->
                    SimulatedCluster.groupOf(replica)
                            .ifPresent(group -> process.execute(group::forceElection));
            case LAGGING_REPLICA ->
                    SimulatedCluster.groupOf(replica).ifPresent(group -> group.stallApply(nanos));
            case SLOW_THREAD -> process.stall(thread, nanos);
            case MISSED_ENTRIES -> {
                SimulatedCluster.groupOf(replica).ifPresent(group -> group.disconnect(nanos));
                world.after(nanos - 50 * MILLISECOND, () -> compact(replica.id()));
            }
        }
    }

    /** The second compaction drops the entries that the first has kept. */
    private void compact(RegionId region) {
        cluster.replicas().stream()
                .filter(each -> each.id().equals(region))
                .flatMap(each -> SimulatedCluster.groupOf(each).stream())
                .forEach(group -> group.snapshot().thenRun(group::snapshot));
    }
}
