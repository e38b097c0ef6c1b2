package io.flaredb.server.control;

import io.flaredb.storage.RegionId;
import org.jspecify.annotations.Nullable;

/**
 * A procedure's entry into a state. Only {@link #FAILED} has a failure.
 *
 * @param procedure identifies one run of a procedure, and prints as the procedure's name
 */
public record Transition(
        RegionId region, Coroutine<?> procedure, String state, @Nullable Throwable failure) {
    static final String FINISHED = "FINISHED";
    static final String FAILED = "FAILED";

    /** Returns whether the procedure has ended. */
    public boolean isFinal() {
        return state.equals(FINISHED) || state.equals(FAILED);
    }
}
