package io.flaredb.it.simulation.fault;

import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.Step;
import io.flaredb.it.simulation.world.World;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Holds a random set of the kinds of steps on some stores, and releases them in two stages. */
final class HeldSteps {
    static final Step.Kind APPLY = new Step.Kind("apply", Step.Type.THREAD);

    private enum Stage {
        NOT_HELD,
        FIRST,
        LAST
    }

    private final World world;
    private final List<String> hosts;
    private final Map<Step.Type, Double> shares = new EnumMap<>(Step.Type.class);
    private final Map<Step.Kind, Stage> stages = new HashMap<>();
    private final Runnable releaseFirst;
    private final Runnable releaseLast;

    /** Starts to hold steps. The set includes the {@code required} kind, if there is one. */
    HeldSteps(World world, List<SimulatedStore> stores, Step.@Nullable Kind required) {
        this.world = world;
        this.hosts = stores.stream().map(each -> each.process().host()).toList();
        boolean holdsMany = world.chance(0.7); // with few held steps, more commands succeed
        for (Step.Type type : Step.Type.values()) {
            shares.put(type, holdsMany ? chooseShare(type) : 0);
        }
        if (world.chance(
                holdsMany ? 0.15 : 0.6)) { // every decision of a store depends on its applied state
            stages.put(APPLY, Stage.LAST);
        }
        if (required != null) {
            stages.put(required, world.chance(0.7) ? Stage.LAST : Stage.FIRST);
        }
        this.releaseFirst = hold(Stage.FIRST);
        this.releaseLast = hold(Stage.LAST);
    }

    /** A held completion stops one operation, but a held thread stops much of its store. */
    private double chooseShare(Step.Type type) {
        return world.pick(
                switch (type) {
                    case COMPLETION -> List.of(0.0, 0.4, 0.8, 1.0);
                    case REQUEST, TASK -> List.of(0.0, 0.0, 0.0, 0.3, 0.7);
                    case THREAD -> List.of(0.0, 0.0, 0.0, 0.2);
                });
    }

    private Runnable hold(Stage stage) {
        return world.steps.hold(step ->
                hosts.contains(step.process().host())
                        && stages.computeIfAbsent(step.kind(), this::chooseStage) == stage);
    }

    private Stage chooseStage(Step.Kind kind) {
        // A held call between replicas would keep the restore from ending, as faults already do.
        if (kind.name().equals("raft") || !world.chance(shares.getOrDefault(kind.type(), 0.0))) {
            return Stage.NOT_HELD;
        }
        return world.chance(0.35) ? Stage.FIRST : Stage.LAST;
    }

    void releaseSome() {
        releaseFirst.run();
    }

    void releaseAll() {
        releaseFirst.run();
        releaseLast.run();
    }
}
