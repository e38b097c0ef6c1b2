package io.flaredb.it.history;

import java.util.ArrayList;
import java.util.List;

/** Builds a single-key history for a test. The clock advances by one with each event. */
final class Plot<I, O> {
    /** An operation in flight. Its outcome stays unknown unless {@link #returns} is called. */
    final class Open {
        private final long calledAt = ++time;
        private final I input;
        private final int slot = operations.size();

        private Open(I input) {
            this.input = input;
            operations.add(Operation.unknown(slot, "key", calledAt, input));
        }

        Plot<I, O> returns(O output) {
            operations.set(slot, Operation.returned(slot, "key", calledAt, ++time, input, output));
            return Plot.this;
        }
    }

    private final List<Operation<I, O>> operations = new ArrayList<>();
    private long time;

    /** Adds an operation that completes before the next event. */
    Plot<I, O> then(I input, O output) {
        return call(input).returns(output);
    }

    /** Adds an operation with an unknown outcome. */
    Plot<I, O> unknown(I input) {
        call(input);
        return this;
    }

    Open call(I input) {
        return new Open(input);
    }

    List<Operation<I, O>> history() {
        return List.copyOf(operations);
    }
}
