package io.flaredb.it.simulation.world;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Lets every {@link Step} pass, unless a hold selects it. */
public final class StepGate {
    private static final int MAX_TRACED_STEPS = 20;

    private record Hold(Predicate<Step> selects, List<Runnable> resumptions) {}

    private final World world;
    private final List<Hold> holds = new ArrayList<>();
    private Consumer<Step> observer = _ -> {};

    StepGate(World world) {
        this.world = world;
    }

    /** Sets the observer of all steps. It can start a hold for the step that it receives. */
    public void observe(Consumer<Step> value) {
        observer = value;
    }

    /** Holds the selected steps until the result is run. They then resume in random order. */
    public Runnable hold(Predicate<Step> selects) {
        Hold hold = new Hold(selects, new ArrayList<>());
        holds.add(hold);
        return () -> {
            if (holds.removeIf(each -> each == hold)) {
                hold.resumptions().forEach(Runnable::run);
            }
        };
    }

    void pass(Step step, Runnable action) {
        observer.accept(step);
        for (Hold hold : holds) {
            if (hold.selects().test(step)) {
                world.reached("step held");
                if (hold.resumptions().size() < MAX_TRACED_STEPS) {
                    step.process().trace("holds " + step.kind());
                }
                hold.resumptions().add(() -> step.process().execute(action));
                return;
            }
        }
        action.run();
    }
}
