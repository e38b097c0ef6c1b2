package io.flaredb.it.history;

import java.util.List;

/**
 * A reference implementation of a register, written independently of the {@link Model} so that each
 * validates the other. It generates the random histories and drives the brute-force checker.
 */
interface Register<S, I, O> {
    /** One possible result of an operation. */
    record Way<S, O>(S after, O output) {}

    S initial();

    /** Returns every possible result of an operation; never empty. */
    List<Way<S, O>> ways(S state, I input);
}
