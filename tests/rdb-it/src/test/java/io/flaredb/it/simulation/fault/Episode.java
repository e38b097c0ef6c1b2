package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.fault.SimulatedOperator.Command;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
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
    static final long MAX_NANOS = 30 * SECOND;

    /** The choices for the share of the kinds of one type that are held. */
    private static final List<Double> HELD_SHARES = List.of(0.0, 0.0, 0.0, 0.3, 0.3, 1.0);

    private final SimulatedCluster cluster;
    private final World world;
    private final FaultInjector injector;
    private final SimulatedOperator operator;
    private final Focus focus;
    private final @Nullable Layout initial;
    private final Runnable releaseSteps;
    private final long endNanos;
    private final long maxWaitNanos;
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
        this.initial = focus.leader().map(Layout::of).orElse(null);
        this.releaseSteps = holdSteps(next);
        this.endNanos = world.nowNanos() + MAX_NANOS;
        this.maxWaitNanos = world.between(20 * MILLISECOND, 4 * SECOND);
        world.reached("episode");
    }

    Focus focus() {
        return focus;
    }

    private Runnable holdSteps(Step.@Nullable Kind next) {
        Map<Step.Type, Double> shares = new EnumMap<>(Step.Type.class);
        for (Step.Type type : Step.Type.values()) {
            shares.put(type, world.pick(HELD_SHARES));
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
    void run(List<Fault> faults, List<Command> commands, BooleanSupplier condition) {
        mayContinue = () -> world.nowNanos() < endNanos && condition.getAsBoolean();
        List<Fault> usedFaults = world.pickSome(faults);
        List<Runnable> actions = new ArrayList<>();
        for (long i = world.chance(0.85) ? world.between(1, 12) : 0; i > 0; i--) {
            actions.add(() -> inject(world.pick(usedFaults)));
        }
        for (long i = world.chance(0.7) ? world.between(2, 16) : 0; i > 0; i--) {
            actions.add(() -> await(operator.issue(world.pick(commands), focus)));
        }
        Collections.shuffle(actions, world.random());
        for (Runnable action : actions) {
            if (mayContinue.getAsBoolean()) {
                if (world.chance(0.4)) {
                    world.wakeClients();
                    world.runWhile(world.between(MILLISECOND / 2, 20 * MILLISECOND), mayContinue);
                }
                action.run();
            }
        }
        operator.abandonLayout();
        injector.endAll();
        if (initial != null && world.chance(0.5)) {
            CompletableFuture<?> restored = operator.restore(initial);
            world.runWhile(5 * SECOND, () -> !restored.isDone() && condition.getAsBoolean());
            operator.abandonLayout();
        }
        world.trace("faults", "episode ends");
        releaseSteps.run();
    }

    private void inject(Fault fault) {
        if (world.chance(0.25)) {
            injector.inject(fault, focus, MAX_NANOS);
            world.runWhile(world.between(MILLISECOND, maxWaitNanos), mayContinue);
        } else {
            await(injector.inject(fault, focus, world.between(maxWaitNanos / 4, 2 * maxWaitNanos)));
        }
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
