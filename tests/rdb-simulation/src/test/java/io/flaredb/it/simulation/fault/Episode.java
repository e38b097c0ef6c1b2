package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A series of faults and commands at one focus, while the stores of that focus hold some of their
 * steps.
 *
 * <p>Many episodes restore the region's range, stores and leader before the last steps resume. A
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
    private final HeldSteps held;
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
        this.initial =
                cluster.latestLeaders().stream()
                        .filter(each -> each.id().equals(focus.region()) || isOnFocus(each))
                        .sorted(Comparator.comparing(each -> !each.id().equals(focus.region())))
                        .map(Layout::of)
                        .toList();
        this.held = new HeldSteps(world, focus.stores(), next);
        this.endNanos = world.nowNanos() + MAX_NANOS;
        this.maxWaitNanos = world.between(20 * MILLISECOND, 4 * SECOND);
        world.reached("episode");
    }

    private boolean isOnFocus(RegionPeer leader) {
        return focus.stores().stream()
                .anyMatch(store -> Layout.storesOf(leader).contains(store.id()));
    }

    Focus focus() {
        return focus;
    }

    /** Runs a few kinds of faults and commands in random order, while a condition holds. */
    void run(Swarm swarm, BooleanSupplier condition) {
        mayContinue = () -> world.nowNanos() < endNanos && condition.getAsBoolean();
        for (Runnable action : chooseActions(swarm)) {
            if (mayContinue.getAsBoolean()) {
                if (world.chance(0.4)) {
                    wakeClients();
                }
                action.run();
            }
        }
        operator.abandonLayout();
        mayContinue = condition;
        if (world.chance(0.4)) {
            requireSnapshots();
        }
        injector.endAll();
        held.releaseSome();
        if (world.chance(swarm.theme().restoreShare)) {
            restore();
        }
        world.trace("faults", "episode ends");
        held.releaseAll();
    }

    private List<Runnable> chooseActions(Swarm swarm) {
        List<Runnable> actions = new ArrayList<>();
        for (long i = world.chance(0.5) ? world.between(1, 10) : 0; i > 0; i--) {
            actions.add(() -> inject(world.pick(swarm.faults())));
        }
        for (long i = world.chance(swarm.theme().commandShare) ? world.between(1, 9) : 0;
                i > 0;
                i--) {
            actions.add(() -> await(operator.issue(swarm.pickCommand(world), focus)));
        }
        if (world.chance(0.3)) { // it is cheap, and replaces all state of the placement driver
            actions.add(() ->
                    await(
                            injector.inject(
                                    Fault.PD_FAILOVER,
                                    focus.pickStore(),
                                    focus,
                                    20 * MILLISECOND)));
        }
        Collections.shuffle(actions, world.random());
        if (world.chance(0.7)) {
            actions.add(
                    world.random().nextInt(actions.size() / 2 + 1),
                    () -> startOutage(world.pick(swarm.outages())));
        }
        actions.addFirst(this::wakeClients);
        return actions;
    }

    private void wakeClients() {
        world.wakeClients();
        world.runWhile(world.between(MILLISECOND, 50 * MILLISECOND), mayContinue);
    }

    private void inject(Fault fault) {
        long nanos = world.between(maxWaitNanos / 4, 2 * maxWaitNanos);
        await(injector.inject(fault, focus.pickStore(), focus, nanos));
    }

    /** Usually waits for an election, and sometimes for the timeouts of requests. */
    private void startOutage(Fault fault) {
        focus.stores().forEach(store -> injector.inject(fault, store, focus, 2 * MAX_NANOS));
        if (world.chance(0.7)) {
            world.runWhile(
                    world.random().nextLong(SECOND, (world.chance(0.25) ? 10 : 2) * SECOND),
                    mayContinue);
        }
    }

    /** Makes the stores of the focus catch up through snapshots instead of the log. */
    private void requireSnapshots() {
        CompletableFuture<?> compacted =
                CompletableFuture.allOf(
                        focus.stores().stream()
                                .flatMap(store -> store.replicas().stream())
                                .filter(replica ->
                                        initial.stream()
                                                .anyMatch(each ->
                                                        each.range().equals(replica.range())))
                                .map(replica ->
                                        injector.inject(
                                                Fault.MISSED_ENTRIES, replica, focus, SECOND))
                                .toArray(CompletableFuture<?>[]::new));
        world.runWhile(SECOND, () -> !compacted.isDone() && mayContinue.getAsBoolean());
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
        world.runWhile(10 * SECOND, () -> !action.isDone() && mayContinue.getAsBoolean());
        if (world.chance(0.5)) {
            world.runWhile(world.between(MILLISECOND, maxWaitNanos), mayContinue);
        }
    }
}
