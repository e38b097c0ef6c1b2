package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.fault.SimulatedOperator.Command;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A series of faults and commands at one focus, while the stores of that focus hold some of their
 * steps.
 *
 * <p>Half of the episodes restore the region's range, stores and leader before the steps resume. A
 * resumed step then passes every check of these, although the state behind them has been replaced
 * (the ABA problem).
 */
final class Episode {
    static final long MAX_NANOS = 15 * SECOND;

    private final SimulatedCluster cluster;
    private final World world;
    private final FaultInjector injector;
    private final SimulatedOperator operator;
    private final Focus focus;
    private final List<Layout> initial;
    private final Runnable releaseSteps;
    private final long endNanos;
    private final long maxWaitNanos;
    private boolean hasOutage;
    private BooleanSupplier mayContinue = () -> true;

    /** Starts to hold steps, including those of the kind that is about to run, if there is one. */
    Episode(
            FaultInjector injector,
            SimulatedOperator operator,
            Focus focus,
            Step.@Nullable Kind next) {
        this.cluster = focus.cluster();
        this.world = cluster.world;
        this.injector = injector;
        this.operator = operator;
        this.focus = focus;
        this.initial = cluster.latestLeaders().stream()
                        .filter(each -> each.id().equals(focus.region()) || focus.stores().contains(cluster.storeOf(each)))
                        .map(Layout::of)
                        .toList();
        this.releaseSteps = holdSteps(next);
        this.endNanos = world.nowNanos() + MAX_NANOS;
        this.maxWaitNanos = world.between(20 * MILLISECOND, 4 * SECOND);
        world.reached("episode");
    }

    Focus focus() {
        return focus;
    }

    /** A held completion stops one operation, but a held thread stops much of its store. */
    private double chooseHeldShare(Step.Type type) {
        return world.pick(
                switch (type) {
                    case COMPLETION -> List.of(0.0, 0.3, 0.7, 1.0);
                    case REQUEST, TASK -> List.of(0.0, 0.0, 0.0, 0.3, 0.7);
                    case THREAD -> List.of(0.0, 0.0, 0.0, 0.2);
                });
    }

    private Runnable holdSteps(Step.@Nullable Kind next) {
        Map<Step.Type, Double> shares = new EnumMap<>(Step.Type.class);
        for (Step.Type type : Step.Type.values()) {
            shares.put(type, chooseHeldShare(type));
        }
        Map<Step.Kind, Boolean> isHeld = new HashMap<>();
        List<String> hosts = focus.stores().stream().map(each -> each.process().host()).toList();
        return world.steps.hold(step ->
                hosts.contains(step.process().host())
                        && isHeld.computeIfAbsent(
                                step.kind(),
                                kind ->
                                        kind.equals(next)
                                                || world.chance(
                                                        shares.getOrDefault(kind.type(), 0.0))));
    }

    /** Runs a few kinds of faults and commands in random order, while a condition holds. */
    void run(List<Fault> faults, List<Fault> outages, List<Command> commands, BooleanSupplier condition) {
        mayContinue = () -> world.nowNanos() < endNanos && condition.getAsBoolean();
        for (Runnable action : chooseActions(faults, outages, commands)) {
            if (mayContinue.getAsBoolean()) {
                if (world.chance(0.4)) {
                    wakeClients();
                }
                action.run();
            }
        }
        operator.abandonLayout();
        mayContinue = condition;
        if (hasOutage && world.chance(0.5)) {
            cluster.latestLeaders().stream()
                    .map(RegionPeer::id)
                    .distinct()
                    .forEach(region -> injector.compactWithout(focus.stores(), region));
            world.runWhile(SECOND / 8, mayContinue);
        }
        injector.endAll();
        if (world.chance(0.5)) {
            restore();
        }
        world.trace("faults", "episode ends");
        releaseSteps.run();
    }

    private List<Runnable> chooseActions(List<Fault> faults, List<Fault> outages, List<Command> commands) {
        List<Fault> usedFaults = world.pickSome(faults);
        List<Runnable> actions = new ArrayList<>();
        for (long i = world.chance(0.6) ? world.between(1, 10) : 0; i > 0; i--) {
            actions.add(() -> inject(world.pick(usedFaults)));
        }
        for (long i = world.chance(0.7) ? world.between(2, 10) : 0; i > 0; i--) {
            actions.add(() -> await(operator.issue(world.pick(commands), focus)));
        }
        Collections.shuffle(actions, world.random());
        if (world.chance(0.6)) {
            actions.add(world.random().nextInt(actions.size() / 2 + 1), () -> startOutage(world.pick(outages)));
        }
        if (world.chance(0.2)) {
            actions.addFirst(() -> injectUntilEnd(Fault.LAGGING_REPLICA));
        }
        actions.addFirst(this::wakeClients);
        return actions;
    }

    private void wakeClients() {
        world.wakeClients();
        world.runWhile(world.between(MILLISECOND / 2, 20 * MILLISECOND), mayContinue);
    }

    private void inject(Fault fault) {
        long nanos = world.between(maxWaitNanos / 4, 2 * maxWaitNanos);
        await(injector.inject(fault, focus.pickStore(), focus, nanos));
    }

    private void injectUntilEnd(Fault fault) {
        focus.stores().forEach(store -> injector.inject(fault, store, focus, 2 * MAX_NANOS));
    }

    /** Usually waits until the other stores have noticed the outage. */
    private void startOutage(Fault fault) {
        hasOutage = true;
        injectUntilEnd(fault);
        if (world.chance(0.7)) {
            world.runWhile(world.random().nextLong(SECOND, 2 * SECOND), mayContinue);
        }
    }

    private void restore() {
        for (Layout layout : initial) {
            CompletableFuture<?> restored = operator.restore(layout);
            world.runWhile(3 * SECOND, () -> !restored.isDone() && mayContinue.getAsBoolean());
        }
        operator.abandonLayout();
    }

    /**
     * Waits until an action has ended, or until one of its transitions, so that the next action
     * races with it.
     */
    private void await(CompletableFuture<?> action) {
        if (world.chance(0.25)) {
            long last = cluster.transitions() + world.between(1, 16);
            world.runWhile(
                    maxWaitNanos,
                    () ->
                            !action.isDone()
                                    && cluster.transitions() < last
                                    && mayContinue.getAsBoolean());
            return;
        }
        world.runWhile(
                world.random().nextLong(SECOND, 8 * SECOND),
                () -> !action.isDone() && mayContinue.getAsBoolean());
        if (world.chance(0.5)) {
            world.runWhile(world.between(MILLISECOND, maxWaitNanos), mayContinue);
        }
    }
}
