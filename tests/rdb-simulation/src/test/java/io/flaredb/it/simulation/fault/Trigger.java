package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.World;
import java.util.HashMap;
import java.util.Map;

/**
 * Selects the event at which an episode starts. All kinds of events are about equally likely,
 * although a store runs thousands of heartbeats for each step of a merge.
 */
final class Trigger {
    /** How often each kind fires while the trigger is armed. */
    private static final double FIRINGS_PER_SECOND = 0.01;

    private final World world;
    private final Map<Object, Integer> counts = new HashMap<>();
    private boolean armed;

    Trigger(World world) {
        this.world = world;
    }

    void setArmed(boolean value) {
        armed = value;
    }

    boolean isArmed() {
        return armed;
    }

    /** Counts an event, and returns whether it fires the trigger, which is then disarmed. */
    boolean fires(Object kind) {
        int count = counts.merge(kind, 1, Integer::sum);
        boolean fires =
                armed && world.chance(FIRINGS_PER_SECOND * world.nowNanos() / SECOND / count);
        armed &= !fires;
        return fires;
    }
}
