package io.flaredb.it.history.model;

import java.util.Optional;
import java.util.Set;

/**
 * The sequential specification of a register.
 *
 * <p>Each step has at most one successor state. If the register makes a choice that no response has
 * revealed yet, the open choice is part of the state until a response resolves it. The search
 * therefore never branches over such choices.
 *
 * @param <S> state; must implement equals and hashCode
 * @param <I> request; must implement equals and hashCode
 * @param <O> response; must implement equals and hashCode
 */
public interface Model<S, I, O> {
    /** Returns the state of a key that was never written. */
    S initial();

    /**
     * Returns the state after an operation, or empty if its response is impossible in {@code
     * state}.
     */
    Optional<S> step(S state, I input, O output);

    /**
     * Returns the state after an operation with an unknown outcome takes effect, or empty if it
     * cannot have an effect in {@code state}. The search covers the case of no effect by omitting
     * the operation.
     */
    Optional<S> effect(S state, I input);

    /** Returns whether an operation with this response leaves every state unchanged. */
    boolean isReadOnly(I input, O output);

    /**
     * Returns whether an operation is an unconditional write whose result no read observed.
     *
     * <p>The search omits such a write if its outcome is unknown, and otherwise linearizes it
     * immediately before the next write.
     *
     * @param outputs all responses recorded for the key
     */
    default boolean isUnobservedWrite(I input, Set<O> outputs) {
        return false;
    }

    /**
     * Returns whether an operation with an unknown outcome could take effect in this state or a
     * later one. If not, the search stops tracking whether the operation was linearized.
     */
    default boolean mayStillHaveEffect(S state, I input) {
        return true;
    }

    /**
     * Returns a value that is equal for operations with an unknown outcome that are
     * interchangeable, given the recorded responses.
     *
     * @param outputs all responses recorded for the key
     */
    default Object equivalenceClass(I input, Set<O> outputs) {
        return input;
    }
}
