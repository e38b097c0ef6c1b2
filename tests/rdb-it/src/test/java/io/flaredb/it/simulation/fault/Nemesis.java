package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.common.collect.Sets;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.fault.SimulatedOperator.Command;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Disturbs a cluster in episodes. An episode starts at one step, state transition or fail point,
 * holds that step and some others, and meanwhile aims a series of faults and commands at the store
 * and the region that wait.
 *
 * <p>Each seed enables a few kinds of faults and commands, and each episode uses a few of those
 * (Groce et al., "Swarm Testing", 2012). A deep schedule repeats the same kinds, and some states
 * need a kind to be absent.
 */
public final class Nemesis {
    /** No lock is held at these points. */
    private static final Set<FailPoint> PREEMPTIBLE =
            Sets.difference(
                    Sets.union(
                            EnumSet.range(FailPoint.INSTALL_FETCHED, FailPoint.SPLIT_FLUSHED),
                            EnumSet.range(FailPoint.DESTROY_MARKED, FailPoint.DESTROYED)),
                    Set.of(FailPoint.INSTALL_HALF_INGESTED));

    private static final long MAX_EPISODE_NANOS = 20 * SECOND;

    private final SimulatedCluster cluster;
    private final World world;
    private final Trigger trigger;
    private final FaultInjector injector;
    private final SimulatedOperator operator;
    private final LivenessChecker liveness;
    private final List<Fault> faults;
    private final List<List<Command>> commandGroups;
    private final Set<String> stepKinds = new LinkedHashSet<>();
    private final Map<FailPoint, Long> hitsUntilCrash = new EnumMap<>(FailPoint.class);
    private @Nullable Episode triggered;
    private long transitions;
    private boolean crashesAtFailPoints;

    /** Creates a nemesis that splits the regions at and inside some prefixes. */
    public Nemesis(SimulatedCluster cluster, List<String> prefixes) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.trigger = new Trigger(world);
        this.injector = new FaultInjector(cluster, () -> world.pick(List.copyOf(stepKinds)));
        this.operator = new SimulatedOperator(cluster, prefixes);
        this.liveness = new LivenessChecker(cluster);
        this.faults = world.pickAbout(0.4, List.of(Fault.values()));
        this.commandGroups = world.pickAbout(0.55, SimulatedOperator.GROUPS);
        if (world.chance(0.5)) {
            for (FailPoint point : world.pickAbout(0.15, List.of(FailPoint.values()))) {
                hitsUntilCrash.put(point, world.between(1, isInEveryWrite(point) ? 2_000 : 20));
            }
        }
        world.steps.observe(this::onStep);
        cluster.observe(this::onTransition);
    }

    private static boolean isInEveryWrite(FailPoint point) {
        return point.compareTo(FailPoint.TRANSACTION_FINISHED) <= 0;
    }

    /** Runs episodes for about a given time. Afterwards no fault remains. */
    public void run(long nanos) {
        world.trace(
                "faults",
                "enabled: %s, %s, crashes at %s".formatted(faults, commandGroups, hitsUntilCrash));
        double stallProbability = world.chance(0.5) ? world.between(1, 100) / 20_000.0 : 0;
        double lossProbability = world.chance(0.5) ? world.between(1, 100) / 2_000.0 : 0;
        operator.start();
        long endNanos = world.nowNanos() + nanos;
        while (world.nowNanos() < endNanos && world.violation() == null) {
            setNoise(stallProbability, lossProbability, true);
            Episode episode = awaitTrigger();
            if (episode != null) {
                episode.run(() -> true);
                if (world.chance(0.4)) {
                    setNoise(0, 0, false);
                    checkLiveness(episode.focus);
                }
            }
            operator.checkProtectedPrefixes();
        }
        setNoise(0, 0, false);
        world.trace("faults", "stopped");
        world.runWhile(MAX_EPISODE_NANOS, () -> !cluster.pd.process().isAlive());
        cluster.pd.setFailsInNextCommit(false);
        operator.restoreSettings();
    }

    private void setNoise(double stallProbability, double lossProbability, boolean crashes) {
        world.setStallProbability(stallProbability);
        cluster.network.setFaultProbability(lossProbability);
        crashesAtFailPoints = crashes;
    }

    /** Causes some work and waits for a step of it. Returns null if the episode has already run. */
    private @Nullable Episode awaitTrigger() {
        triggered = null;
        trigger.setArmed(true);
        while (trigger.isArmed() && world.violation() == null) {
            if (world.chance(0.5)) {
                world.wakeClients();
            } else {
                operator.issue(world.pick(world.pick(commandGroups)), Focus.none(cluster));
            }
            world.runWhile(world.between(10 * MILLISECOND, SECOND / 2), trigger::isArmed);
        }
        return triggered;
    }

    private void checkLiveness(Focus focus) {
        world.trace("faults", "isolates " + focus + " until the others have leaders");
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        injector.partition(focus.stores(), ended);
        liveness.awaitLeadersWithout(focus.stores());
        ended.complete(true);
        world.trace("faults", "waits for the membership to settle");
        liveness.awaitMembership();
        world.reached("liveness checked");
    }

    private @Nullable SimulatedStore storeOf(SimulatedProcess process) {
        for (SimulatedStore store : cluster.stores) {
            if (store.process() == process) {
                return store;
            }
        }
        return null;
    }

    private void onStep(Step step) {
        SimulatedStore store = storeOf(step.process());
        if (store != null) {
            stepKinds.add(step.kind());
            if (trigger.fires(step.kind())) {
                triggered = new Episode(step.kind(), store, step.region());
            }
        }
    }

    private void onTransition(SimulatedStore store, Procedure.Transition transition) {
        transitions++;
        String state = transition.procedure() + " " + transition.state();
        if (trigger.fires(state)) {
            triggered = new Episode(state, store, transition.region());
        }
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
        } else if (PREEMPTIBLE.contains(point) && store.isUp() && trigger.fires(point.name())) {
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
                                                .noneMatch(each ->
                                                        each.state().name().equals("DESTROYING")));
        world.reached("fault PREEMPTION");
        new Episode(point.name(), store, world.region()).run(mayWait);
    }

    private final class Episode {
        private final Focus focus;
        private final Runnable releaseSteps;

        /** Holds steps at once, because the one that has fired the trigger is about to run. */
        Episode(String event, SimulatedStore store, @Nullable RegionId cause) {
            RegionId region = cause;
            if (store.replicas().stream().noneMatch(each -> each.id().equals(cause))) {
                region =
                        Focus.none(cluster)
                                .pickReplica(store.replicas())
                                .map(RegionPeer::id)
                                .orElse(null);
            }
            focus = new Focus(cluster, pickVictims(store, region), region);

            Set<String> held = new LinkedHashSet<>();
            held.add(event);
            double share = world.pick(List.of(0.0, 0.1, 0.3));
            stepKinds.stream().filter(unused -> world.chance(share)).forEach(held::add);
            List<SimulatedProcess> victims =
                    focus.stores().stream().map(SimulatedStore::process).toList();
            releaseSteps =
                    world.steps.hold(step ->
                            (victims.contains(step.process()) && held.contains(step.kind())));
            world.reached("episode");
            world.trace(
                    "faults",
                    "episode at %s of %s; holds %s on %s"
                            .formatted(event, store.process().host(), held, focus));
        }

        /** Returns the store or another one with the region, and sometimes a second one. */
        private List<SimulatedStore> pickVictims(SimulatedStore store, @Nullable RegionId region) {
            List<SimulatedStore> members = new ArrayList<>(List.of(store));
            cluster.replicas().stream()
                    .filter(each -> each.id().equals(region))
                    .map(cluster::storeOf)
                    .forEach(members::add);
            SimulatedStore first = world.chance(0.5) ? store : world.pick(members);
            return Stream.of(first, world.chance(0.3) ? world.pick(members) : first)
                    .distinct()
                    .toList();
        }

        void run(BooleanSupplier mayContinue) {
            List<Fault> usedFaults = world.pickSome(faults);
            List<Command> usedCommands =
                    world.pickAbout(0.7, commandGroups).stream().flatMap(List::stream).toList();
            double commandShare = world.pick(List.of(0.0, 0.5, 0.8, 1.0));
            long maxWaitNanos = world.between(20 * MILLISECOND, 4 * SECOND);
            long endNanos = world.nowNanos() + MAX_EPISODE_NANOS;

            if (world.chance(commandShare)) {
                injector.inject(world.pick(usedFaults), focus, MAX_EPISODE_NANOS);
            }
            for (long left = world.between(2, 60);
                    left > 0 && world.nowNanos() < endNanos && mayContinue.getAsBoolean();
                    left--) {
                if (world.chance(0.3)) {
                    world.wakeClients();
                    world.runWhile(world.between(MILLISECOND / 2, 20 * MILLISECOND), mayContinue);
                }
                CompletableFuture<?> action =
                        world.chance(commandShare)
                                ? operator.issue(world.pick(usedCommands), focus)
                                : injector.inject(
                                        world.pick(usedFaults),
                                        focus,
                                        world.between(maxWaitNanos / 4, 2 * maxWaitNanos));
                await(action, maxWaitNanos, mayContinue);
            }
            world.trace("faults", "episode ends");
            injector.endAll();
            releaseSteps.run();
        }

        /** Waits until an action has ended, or for one of its transitions, or for a random time. */
        private void await(
                CompletableFuture<?> action, long maxNanos, BooleanSupplier mayContinue) {
            long last = world.chance(0.3) ? transitions + world.between(1, 16) : Long.MAX_VALUE;
            world.runWhile(
                    maxNanos,
                    () -> !action.isDone() && transitions < last && mayContinue.getAsBoolean());
            if (transitions < last && world.chance(0.5)) {
                world.runWhile(world.between(MILLISECOND, maxNanos), mayContinue);
            }
        }
    }
}
