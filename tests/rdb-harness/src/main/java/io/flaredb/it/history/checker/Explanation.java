package io.flaredb.it.history.checker;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckReport.Violation;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Records the furthest point that a failed search reached, in order to explain the violation. The
 * furthest point is the latest return at which the search got stuck. Ties prefer more completed
 * operations, then fewer operations with an unknown outcome.
 */
final class Explanation<S, I, O> {
    /** Maximum number of entries in each list of an explanation. */
    static final int MAX_ENTRIES = 12;

    private long firstReturn = -1;
    private int knownPlaced;
    private int unknownPlaced;
    private List<String> lastPlaced = List.of();
    private String unplaced = "";
    private List<String> open = List.of();
    private final Set<S> states = new LinkedHashSet<>();

    /**
     * Records that the search got stuck in a state.
     *
     * @param returned return time of the first operation that is not linearized
     * @param known number of completed operations linearized so far
     * @param unknown number of operations with an unknown outcome linearized so far
     * @return whether this is the furthest point so far, in which case the caller calls {@link
     *     #setDetails}
     */
    boolean recordDeadEnd(S state, long returned, int known, int unknown) {
        if (returned < firstReturn) {
            return false;
        }
        boolean isLater = returned > firstReturn;
        if (isLater) {
            firstReturn = returned;
            states.clear();
        }
        if (states.size() < MAX_ENTRIES) {
            states.add(state);
        }
        boolean isBetter = known > knownPlaced || (known == knownPlaced && unknown < unknownPlaced);
        if (!isLater && !isBetter) {
            return false;
        }
        knownPlaced = known;
        unknownPlaced = unknown;
        return true;
    }

    /** Stores the details of the furthest point. */
    void setDetails(
            Collection<Operation<I, O>> lastPlaced,
            Operation<I, O> unplaced,
            Stream<Operation<I, O>> open) {
        this.lastPlaced = lastPlaced.stream().map(Operation::toString).toList();
        this.unplaced = unplaced.toString();
        this.open = open.limit(MAX_ENTRIES).map(Operation::toString).toList();
    }

    Violation violation(String key) {
        return new Violation(
                key,
                knownPlaced + unknownPlaced,
                lastPlaced,
                states.stream().map(Object::toString).toList(),
                unplaced,
                open);
    }
}
