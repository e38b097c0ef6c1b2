package io.flaredb.it.torture.verdict;

import io.flaredb.it.history.Operation;
import io.flaredb.it.torture.workload.Workload;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Finds the result of the final read in a key's history. */
final class FinalRead {
    private FinalRead() {}

    /** Returns the response to the final read, or empty if that read failed. */
    static <I, O> Optional<O> of(List<Operation<I, O>> history) {
        return history.stream()
                .max(Comparator.comparingLong(Operation::calledAt))
                .filter(operation -> operation.client() >= Workload.FINAL_READER)
                .flatMap(Operation::output);
    }
}
