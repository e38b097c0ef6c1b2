package io.flaredb.it.history.checker;

import io.flaredb.it.history.model.Model;
import java.util.List;

/**
 * A reference implementation of a register, written independently of the {@link Model} so that each
 * validates the other. It generates the random histories and drives the brute-force checker.
 */
interface ReferenceRegister<S, I, O> {
    /** One possible result of an operation. */
    record Transition<S, O>(S after, O output) {}

    S initial();

    /** Returns every possible result of an operation; never empty. */
    List<Transition<S, O>> transitions(S state, I input);
}
