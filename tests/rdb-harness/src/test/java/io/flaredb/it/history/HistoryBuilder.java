package io.flaredb.it.history;

import java.util.ArrayList;
import java.util.List;

/** Builds a single-key history for a test. The clock advances by one with each event. */
public final class HistoryBuilder<I, O> {
    /** An operation in flight. Its outcome stays unknown unless {@link #returns} is called. */
    public final class Open {
        private final long calledAt = ++time;
        private final I input;
        private final int slot = operations.size();

        private Open(I input) {
            this.input = input;
            operations.add(Operation.unknown(slot, "key", calledAt, input));
        }

        public HistoryBuilder<I, O> returns(O output) {
            operations.set(slot, Operation.returned(slot, "key", calledAt, ++time, input, output));
            return HistoryBuilder.this;
        }
    }

    private final List<Operation<I, O>> operations = new ArrayList<>();
    private long time;

    /** Adds an operation that completes before the next event. */
    public HistoryBuilder<I, O> then(I input, O output) {
        return call(input).returns(output);
    }

    /** Adds an operation with an unknown outcome. */
    public HistoryBuilder<I, O> unknown(I input) {
        call(input);
        return this;
    }

    public Open call(I input) {
        return new Open(input);
    }

    public List<Operation<I, O>> history() {
        return List.copyOf(operations);
    }
}
