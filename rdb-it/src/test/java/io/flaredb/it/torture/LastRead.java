package io.flaredb.it.torture;

import io.flaredb.it.history.Operation;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Finds the result of the final read in a key's history. */
final class LastRead {
    private LastRead() {}

    /** Returns the response to the final read, or empty if that read failed. */
    static <I, O> Optional<O> of(List<Operation<I, O>> history) {
        return history.stream()
                .max(Comparator.comparingLong(Operation::calledAt))
                .filter(operation -> operation.client() >= Workload.READER_AT_THE_END)
                .flatMap(Operation::output);
    }
}
