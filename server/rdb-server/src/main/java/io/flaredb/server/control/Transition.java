package io.flaredb.server.control;

import io.flaredb.storage.RegionId;
import org.jspecify.annotations.Nullable;

/** A procedure's entry into a state. Only the state FAILED has a failure. */
public record Transition(
        RegionId region, Run procedure, String state, @Nullable Throwable failure) {
    private static final String FINISHED = "FINISHED";
    private static final String FAILED = "FAILED";

    /** Identifies one run of a procedure, and prints as the procedure's name. */
    public static final class Run {
        private final String name;

        Run(String name) {
            this.name = name;
        }

        @Override
        public String toString() {
            return name;
        }
    }

    static Transition end(RegionId region, Run procedure, @Nullable Throwable failure) {
        return new Transition(region, procedure, failure == null ? FINISHED : FAILED, failure);
    }

    /** Returns whether the procedure has ended. */
    public boolean isFinal() {
        return state.equals(FINISHED) || state.equals(FAILED);
    }
}
