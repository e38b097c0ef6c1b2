package io.flaredb.server;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.EnumMap;
import java.util.Map;

/**
 * Closes the parts of a store. Each part is registered where it is created. The phases run in their
 * declared order, and the parts of one phase close in the reverse order of their registration.
 *
 * <p>One list would not do, because the replicas are created last, when the store joins a cluster,
 * but must outlive the parts that send them work. Not thread-safe.
 */
final class ShutdownSequence implements AutoCloseable {
    enum Phase {
        /** First, so that the placement driver's instructions do not disturb the drain. */
        HEARTBEATS,
        /** Drains the store, and stops the control loop. Its events use all later parts. */
        CONTROL,
        /** Ends the accepted requests while the replicas still run. */
        REQUESTS,
        /** Stops the replicas and their background work. */
        REPLICAS,
        /** Closes the parts that the replicas call, and then the data directory. */
        STORAGE,
        /** Waits for the reads that have outlasted their grace period. */
        READ_THREADS
    }

    private final Map<Phase, Deque<Runnable>> steps = new EnumMap<>(Phase.class);

    void add(Phase phase, Runnable close) {
        steps.computeIfAbsent(phase, _ -> new ArrayDeque<>()).push(close);
    }

    /** Runs each step once. If one throws, the parts that it may still use stay open. */
    @Override
    public void close() {
        for (Deque<Runnable> phase : steps.values()) {
            while (!phase.isEmpty()) {
                phase.pop().run();
            }
        }
    }
}
