package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.common.collect.Sets;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.Cause;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import io.flaredb.storage.FailPoint;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Disturbs a cluster in {@link Episode}s. Each starts at one step or fail point, and aims at the
 * store and the region that wait for it.
 */
public final class Nemesis {
    /** No lock is held at these points. */
    private static final Set<FailPoint> PREEMPTIBLE =
            Sets.difference(
                    Sets.union(
                            EnumSet.range(FailPoint.INSTALL_FETCHED, FailPoint.SPLIT_FLUSHED),
                            EnumSet.range(FailPoint.DESTROY_MARKED, FailPoint.DESTROYED)),
                    Set.of(FailPoint.INSTALL_HALF_INGESTED));

    private final SimulatedCluster cluster;
    private final World world;
    private final Trigger trigger;
    private final FaultInjector injector;
    private final SimulatedOperator operator;
    private final LivenessChecker liveness;
    private final Swarm swarm;
    private final Set<Step.Kind> stepKinds = new LinkedHashSet<>();
    private final Map<FailPoint, Long> hitsUntilCrash = new EnumMap<>(FailPoint.class);
    private @Nullable Episode triggered;
    private boolean crashesAtFailPoints;

    /** Creates a nemesis that splits the regions at and inside some prefixes. */
    public Nemesis(SimulatedCluster cluster, Theme theme, List<String> prefixes) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.trigger = new Trigger(world);
        this.injector = new FaultInjector(cluster, () -> world.pick(List.copyOf(stepKinds)));
        this.operator = new SimulatedOperator(cluster, prefixes);
        this.liveness = new LivenessChecker(cluster);
        this.swarm = Swarm.choose(world, theme);
        if (world.chance(0.5)) {
            for (FailPoint point : world.pickAbout(0.15, List.of(FailPoint.values()))) {
                hitsUntilCrash.put(point, world.between(1, isInEveryWrite(point) ? 2_000 : 20));
            }
        }
        world.steps.observe(this::onStep);
    }

    private static boolean isInEveryWrite(FailPoint point) {
        return point.compareTo(FailPoint.TRANSACTION_FINISHED) <= 0;
    }

    /** Runs episodes while a condition holds. Afterwards no fault remains. */
    public void run(BooleanSupplier condition) {
        world.trace("faults", swarm + ", crashes at " + hitsUntilCrash);
        double stallProbability = world.chance(0.5) ? world.between(1, 100) / 20_000.0 : 0;
        double lossProbability = world.chance(0.5) ? world.between(1, 100) / 2_000.0 : 0;
        double burstShare = swarm.theme().commandShare * world.pick(List.of(0.0, 0.3, 1.0));
        operator.start();
        while (condition.getAsBoolean() && world.violation() == null) {
            setNoise(stallProbability, lossProbability, true);
            if (world.chance(burstShare)) {
                runCommands();
            }
            Episode episode = awaitTrigger();
            if (episode != null) {
                episode.run(swarm.narrow(world), () -> true);
                if (world.chance(swarm.theme().commandShare)) {
                    setNoise(0, 0, false);
                    checkLiveness(episode.focus());
                }
            }
        }
        setNoise(0, 0, false);
        world.trace("faults", "stopped");
        world.runWhile(Episode.MAX_NANOS, () -> !cluster.pd.process().isAlive());
        cluster.pd.setFailsInNextCommit(false);
        operator.restoreSettings();
    }

    private void setNoise(double stallProbability, double lossProbability, boolean crashes) {
        world.setStallProbability(stallProbability);
        cluster.network.setFaultProbability(lossProbability);
        crashesAtFailPoints = crashes;
    }

    /**
     * Runs commands among the clients' requests. In an episode most of them stall or fail, but some
     * states arise only after many have succeeded.
     */
    private void runCommands() {
        Swarm narrow = swarm.narrow(world);
        for (long i = world.between(1, 12); i > 0; i--) {
            world.wakeClients();
            world.run(world.between(MILLISECOND, 50 * MILLISECOND));
            CompletableFuture<?> command =
                    operator.issue(narrow.pickCommand(world), Focus.none(cluster));
            world.runWhile(SECOND, () -> !command.isDone());
        }
        operator.abandonLayout();
    }

    /** Causes some work and waits for a step of it. Returns null if the episode has already run. */
    private @Nullable Episode awaitTrigger() {
        triggered = null;
        trigger.setArmed(true);
        while (trigger.isArmed() && world.violation() == null) {
            world.wakeClients();
            if (world.chance(0.7 * swarm.theme().commandShare)) {
                operator.issue(swarm.pickCommand(world), Focus.none(cluster));
            }
            world.runWhile(world.between(10 * MILLISECOND, SECOND / 2), trigger::isArmed);
        }
        return triggered;
    }

    private void checkLiveness(Focus focus) {
        if (world.chance(0.7)) {
            SimulatedStore lost =
                    focus.leader()
                            .filter(_ -> world.chance(0.7))
                            .map(cluster::storeOf)
                            .orElseGet(() -> world.pick(cluster.stores));
            world.trace(
                    "faults",
                    "isolates " + lost.process().host() + " until the others have leaders");
            CompletableFuture<Boolean> ended = new CompletableFuture<>();
            injector.partition(List.of(lost), ended);
            liveness.awaitLeadersWithout(lost);
            ended.complete(true);
        }
        world.trace("faults", "waits for the membership to settle");
        liveness.awaitMembership();
        world.reached("liveness checked");
    }

    private void onStep(Step step) {
        SimulatedStore store = cluster.storeOf(step.process());
        if (store != null) {
            stepKinds.add(step.kind());
            Cause cause = step.cause();
            if (trigger.fires(List.of(step.kind(), cause == null ? "" : cause.name()))) {
                triggered = newEpisode(store, step.kind(), step.kind());
            }
        }
    }

    private Episode newEpisode(SimulatedStore store, Object event, Step.@Nullable Kind held) {
        Cause cause = world.cause();
        Focus focus = Focus.around(cluster, store, cause);
        world.trace(
                "faults",
                "episode on %s starts at %s of %s%s"
                        .formatted(
                                focus,
                                event,
                                store.process().host(),
                                cause == null ? "" : " for " + cause.name()));
        return new Episode(injector, operator, focus, held);
    }

    /** Crashes or preempts the store that has reached a fail point, or does nothing. */
    public void onFailPoint(FailPoint point) {
        SimulatedStore store =
                cluster.stores.stream()
                        .filter(each -> each.process().isRunning())
                        .findAny()
                        .orElse(null);
        if (store == null || !crashesAtFailPoints) {
            return;
        }
        if (hitsUntilCrash.containsKey(point) && hitsUntilCrash.merge(point, -1L, Long::sum) == 0) {
            world.reached("fault CRASH_AT_FAIL_POINT");
            world.reached("crash at " + point);
            store.process().trace("reaches " + point);
            store.crash(world.between(10 * MILLISECOND, 5 * SECOND));
        } else if (PREEMPTIBLE.contains(point)
                && store.isUp()
                && world.chance(0.4)
                && trigger.fires(point)) {
            preempt(store, point);
        }
    }

    /**
     * Suspends the current thread for an episode. It resumes before another thread could wait for
     * it.
     */
    private void preempt(SimulatedStore store, FailPoint point) {
        SimulatedProcess process = store.process();
        boolean isDestroying = point.name().startsWith("DESTROY");
        BooleanSupplier mayWait =
                () ->
                        process.isAlive()
                                && (isDestroying
                                        || store.procedures().stream()
                                                .noneMatch(
                                                        each -> each.state().equals("DESTROYING")));
        world.reached("fault PREEMPTION");
        newEpisode(store, point, null).run(swarm.narrow(world), mayWait);
    }
}
