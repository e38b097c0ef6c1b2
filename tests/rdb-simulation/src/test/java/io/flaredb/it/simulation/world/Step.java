package io.flaredb.it.simulation.world;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** An asynchronous step that a process is about to run. */
public record Step(SimulatedProcess process, Kind kind, @Nullable Cause cause) {
    public enum Type {
        /** The next task of a serial executor. Holding it also holds the later ones. */
        THREAD,
        /** One task of a pool. */
        TASK,
        REQUEST,
        /** The response to a call, or its timeout. */
        COMPLETION
    }

    /** Equal for steps that do the same, such as all completions of {@code timestamp}. */
    public record Kind(String name, Type type) {
        @Override
        public String toString() {
            return name + " " + type.name().toLowerCase(Locale.ROOT);
        }
    }
}
