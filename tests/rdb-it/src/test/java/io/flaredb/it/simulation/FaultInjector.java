package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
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
        PAUSE,
        ISOLATION,
        ONE_WAY_PARTITION,
        PD_PARTITION,
        PD_FAILOVER,
        PD_FAILOVER_IN_COMMIT,
        ELECTION,
        LAGGING_REPLICA,
        LOG_COMPACTION
    }

    /** These are reached by every write. */
    private static final Set<FailPoint> FREQUENT =
            EnumSet.range(FailPoint.LOG_APPENDING, FailPoint.TRANSACTION_FINISHED);

    private final SimulatedCluster cluster;
    private final World world;
    private final List<Kind> kinds = new ArrayList<>();
    private final Set<FailPoint> failPoints = EnumSet.noneOf(FailPoint.class);
    private final long intervalNanos;
    private final long maxDurationNanos;
    private final double transitionProbability;
    private boolean active;

    FaultInjector(SimulatedCluster cluster) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.intervalNanos = world.between(SECOND, 8 * SECOND);
        this.maxDurationNanos = world.between(3 * SECOND, 25 * SECOND);
        this.transitionProbability = world.between(5, 100) / 1_000.0;
        while (kinds.isEmpty()) {
            Stream.of(Kind.values()).filter(_ -> world.chance(0.6)).forEach(kinds::add);
        }
        Stream.of(FailPoint.values()).filter(_ -> world.chance(0.12)).forEach(failPoints::add);
    }

    void start() {
        active = true;
        world.trace("faults", "enabled: " + kinds + ", crashes at " + failPoints);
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
        if (active && world.chance(transitionProbability)) {
            world.after(
                    world.random().nextLong(3 * MILLISECOND),
                    () ->
                            inject(
                                    world.chance(0.4) ? store : world.pick(cluster.stores),
                                    transition.region()));
        }
    }

    void onFailPoint(FailPoint point) {
        if (active
                && failPoints.contains(point)
                && world.chance(FREQUENT.contains(point) ? 0.001 : 0.05)) {
            for (SimulatedStore store : cluster.stores) {
                if (store.process().isRunning()) {
                    world.reached("fault CRASH_AT_FAIL_POINT");
                    world.reached("crash at " + point);
                    store.process().trace("reaches " + point);
                    store.crash(durationNanos());
                }
            }
        }
    }

    private long durationNanos() {
        return world.between(100 * MILLISECOND, maxDurationNanos);
    }

    private void inject(SimulatedStore store, @Nullable RegionId preferred) {
        if (store.replicas().isEmpty()) {
            return;
        }
        Kind kind = world.pick(kinds);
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
                            case PD_FAILOVER, PD_FAILOVER_IN_COMMIT -> "";
                            case ELECTION -> target;
                            case LAGGING_REPLICA -> target + duration;
                            case LOG_COMPACTION -> " of region " + replica.id();
                        });
        switch (kind) {
            case CRASH -> store.crash(nanos);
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
            case LOG_COMPACTION -> compact(replica.id());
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
