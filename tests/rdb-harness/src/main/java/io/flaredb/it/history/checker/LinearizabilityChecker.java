package io.flaredb.it.history.checker;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckReport.Undecided;
import io.flaredb.it.history.checker.CheckReport.Violation;
import io.flaredb.it.history.model.Model;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Checks that a history is linearizable: its operations could have taken effect one at a time, each
 * between its call and its return, and produced the recorded responses.
 *
 * <p>Linearizability is compositional (Herlihy and Wing, "Linearizability", 1990, theorem 1), so
 * each key is checked separately.
 */
public final class LinearizabilityChecker<S, I, O> {
    private final Model<S, I, O> model;
    private final CheckLimits limits;

    public LinearizabilityChecker(Model<S, I, O> model, CheckLimits limits) {
        this.model = model;
        this.limits = limits;
    }

    /** Checks every key. Blocks for up to the timeout. */
    public CheckReport check(List<Operation<I, O>> history) {
        // Short histories go first, so that long ones get the unused time.
        List<List<Operation<I, O>>> keys =
                history.stream().collect(Collectors.groupingBy(Operation::key)).values().stream()
                        .sorted(Comparator.comparingInt(List::size))
                        .toList();
        List<Violation> violations = new ArrayList<>();
        List<Undecided> undecided = new ArrayList<>();
        long start = System.nanoTime();
        long left = limits.timeout().toNanos();
        for (int i = 0; i < keys.size(); i++) {
            List<Operation<I, O>> operations = keys.get(i);
            String key = operations.getFirst().key();
            long share = left / (keys.size() - i);
            Search<S, I, O> search = new Search<>(model, operations, share, limits.memoryBytes());
            switch (search.run()) {
                case FOUND -> {}
                case NOT_FOUND -> violations.add(search.violation(key));
                case TIMEOUT -> undecided.add(new Undecided(key, Undecided.Reason.TIMEOUT));
                case MEMORY -> undecided.add(new Undecided(key, Undecided.Reason.MEMORY));
            }
            left = Math.max(0, limits.timeout().toNanos() - (System.nanoTime() - start));
        }
        return new CheckReport(keys.size(), history.size(), violations, undecided);
    }
}
