package io.flaredb.it.history.checker;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckReport.Violation;
import io.flaredb.it.history.model.Model;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Depth-first search for a linearization of one key's operations (Wing and Gong, 1993), with
 * memoization of visited configurations (Lowe, 2017). To <em>place</em> an operation is to append
 * it to the linearization.
 *
 * <p>At each step, the candidates are the operations that were called before the earliest return of
 * any unplaced operation. They are tried in return order, so that each is placed as late as
 * possible. Operations with an unknown outcome are tried last, because they need not be placed at
 * all.
 *
 * <p>Invariant: {@code placed} and {@code unknownPlaced} contain exactly the operations on the
 * current path.
 */
final class Search<S, I, O> {
    /** The result of a search. */
    enum Result {
        FOUND,
        NOT_FOUND,
        TIMEOUT,
        MEMORY
    }

    private static final int STEPS_PER_TIMEOUT_CHECK = 1_024;

    /** A node on the search path, with a cursor over its candidates. */
    private static final class Step<S, I, O> {
        final @Nullable Step<S, I, O> previous; // null at the root
        final S state;
        final @Nullable Operation<I, O> placed; // last placed; null at the root
        final int index; // position of placed in known or unknown
        final int prefix; // index of the first unplaced completed operation
        final int[] candidates; // completed operations, in return order
        int tried;
        int unknownsTried;

        Step(
                @Nullable Step<S, I, O> previous,
                S state,
                @Nullable Operation<I, O> placed,
                int index,
                int prefix,
                int[] candidates) {
            this.previous = previous;
            this.state = state;
            this.placed = placed;
            this.index = index;
            this.prefix = prefix;
            this.candidates = candidates;
        }
    }

    private final Model<S, I, O> model;
    private final List<Operation<I, O>> known; // both lists are in call order
    private final List<Operation<I, O>> unknown;
    private final BitSet unobserved = new BitSet(); // completed writes that no read observed
    private final int[] equivalents; // per unknown operation: the previous equivalent one, or -1
    private final long startNanos = System.nanoTime();
    private final long timeoutNanos;
    private final long memoryBytes;

    private final BitSet placed = new BitSet();
    private final BitSet unknownPlaced = new BitSet();
    private final VisitedStates<S> visited = new VisitedStates<>();
    private final Explanation<S, I, O> explanation = new Explanation<>();

    Search(
            Model<S, I, O> model,
            List<Operation<I, O>> operations,
            long timeoutNanos,
            long memoryBytes) {
        this.model = model;
        this.timeoutNanos = timeoutNanos;
        this.memoryBytes = memoryBytes;
        List<Operation<I, O>> byCall =
                operations.stream().sorted(Comparator.comparingLong(Operation::calledAt)).toList();
        this.known = byCall.stream().filter(each -> !each.isUnknown()).toList();
        Set<O> outputs =
                known.stream()
                        .map(Operation::output)
                        .flatMap(Optional::stream)
                        .collect(Collectors.toSet());
        this.unknown =
                byCall.stream()
                        .filter(Operation::isUnknown)
                        .filter(each -> !model.isUnobservedWrite(each.input(), outputs))
                        .toList();
        this.equivalents = equivalents(outputs);
        for (int i = 0; i < known.size(); i++) {
            unobserved.set(i, model.isUnobservedWrite(known.get(i).input(), outputs));
        }
    }

    private int[] equivalents(Set<O> outputs) {
        Map<Object, Integer> last = new HashMap<>();
        int[] found = new int[unknown.size()];
        for (int i = 0; i < found.length; i++) {
            Integer before = last.put(model.equivalenceClass(unknown.get(i).input(), outputs), i);
            found[i] = before == null ? -1 : before;
        }
        return found;
    }

    Result run() {
        Step<S, I, O> here = new Step<>(null, model.initial(), null, -1, 0, candidates(0));
        visited.add(placed, 0, unknownPlaced, here.state);
        for (long steps = 0; here.candidates.length > 0; steps++) {
            if (steps % STEPS_PER_TIMEOUT_CHECK == 0
                    && System.nanoTime() - startNanos >= timeoutNanos) {
                return Result.TIMEOUT;
            }
            if (visited.sizeBytes() > memoryBytes) {
                return Result.MEMORY;
            }
            Step<S, I, O> next = next(here);
            if (next == null) {
                recordDeadEnd(here);
                if (here.previous == null) {
                    return Result.NOT_FOUND;
                }
                backtrack(here);
                next = here.previous;
            }
            here = next;
        }
        return Result.FOUND;
    }

    /** Explains a {@link Result#NOT_FOUND}. */
    Violation violation(String key) {
        return explanation.violation(key);
    }

    /** Returns the operations that may be placed next, ordered by return time. */
    private int[] candidates(int prefix) {
        IntStream.Builder found = IntStream.builder();
        long firstReturn = Operation.NEVER;
        for (int i = prefix; i < known.size(); i = placed.nextClearBit(i + 1)) {
            Operation<I, O> operation = known.get(i);
            if (operation.calledAt() > firstReturn) {
                break; // the remaining operations were called even later
            }
            found.add(i);
            firstReturn = Math.min(firstReturn, operation.returnedAt());
        }
        return found.build()
                .boxed()
                .sorted(Comparator.comparingLong(i -> known.get(i).returnedAt()))
                .mapToInt(i -> i)
                .toArray();
    }

    private long firstReturn(Step<S, I, O> here) {
        return known.get(here.candidates[0]).returnedAt();
    }

    /** Advances to an unvisited configuration, or returns null if none is reachable from here. */
    private @Nullable Step<S, I, O> next(Step<S, I, O> here) {
        if (here.tried == 0) {
            int index = safeCandidate(here);
            if (index >= 0) {
                here.tried = here.candidates.length;
                here.unknownsTried = unknown.size();
                return tryToPlace(here, known.get(index), index);
            }
        }
        while (here.tried < here.candidates.length) {
            int index = here.candidates[here.tried++];
            Step<S, I, O> next = tryToPlace(here, known.get(index), index);
            if (next != null) {
                return next;
            }
        }
        long firstReturn = firstReturn(here);
        while (here.unknownsTried < unknown.size()) {
            int index = here.unknownsTried++;
            Operation<I, O> operation = unknown.get(index);
            if (operation.calledAt() > firstReturn) {
                here.unknownsTried = unknown.size(); // the rest were called even later
            } else if (!unknownPlaced.get(index) && !hasEarlierUnplacedEquivalent(index)) {
                Step<S, I, O> next = tryToPlace(here, operation, index);
                if (next != null) {
                    return next;
                }
            }
        }
        return null;
    }

    /**
     * Returns a candidate that is safe to place without trying alternatives, or -1.
     *
     * <p>A read that matches the current state is safe. If there is none, the next operation must
     * be a write, so a write that no read observed can safely precede it.
     */
    private int safeCandidate(Step<S, I, O> here) {
        int overwritten = -1;
        for (int index : here.candidates) {
            Operation<I, O> operation = known.get(index);
            if (model.isReadOnly(operation.input(), operation.output().orElseThrow())) {
                if (apply(here.state, operation).equals(Optional.of(here.state))) {
                    return index;
                }
            } else if (overwritten < 0 && unobserved.get(index)) {
                overwritten = index;
            }
        }
        return overwritten;
    }

    /** Of two equivalent operations, the earlier one can be placed wherever the later one can. */
    private boolean hasEarlierUnplacedEquivalent(int index) {
        return equivalents[index] >= 0 && !unknownPlaced.get(equivalents[index]);
    }

    private @Nullable Step<S, I, O> tryToPlace(
            Step<S, I, O> here, Operation<I, O> operation, int index) {
        S state = apply(here.state, operation).orElse(null);
        if (state == null || makesPreviousStepRedundant(here, operation, state)) {
            return null;
        }
        BitSet set = operation.isUnknown() ? unknownPlaced : placed;
        set.set(index);
        int prefix = placed.nextClearBit(here.prefix);
        if (!visited.add(placed, prefix, relevantUnknowns(state), state)) {
            set.clear(index);
            return null;
        }
        return new Step<>(here, state, operation, index, prefix, candidates(prefix));
    }

    /** Returns the placed unknown operations that could still affect a later state. */
    private BitSet relevantUnknowns(S state) {
        BitSet relevant = new BitSet();
        for (int i = unknownPlaced.nextSetBit(0); i >= 0; i = unknownPlaced.nextSetBit(i + 1)) {
            relevant.set(i, model.mayStillHaveEffect(state, unknown.get(i).input()));
        }
        return relevant;
    }

    /**
     * Returns whether the previous step placed an unknown operation in vain, because {@code
     * operation} reaches the same state without it. This prunes the permutations of unknown writes
     * that overwrite each other.
     */
    private boolean makesPreviousStepRedundant(
            Step<S, I, O> here, Operation<I, O> operation, S state) {
        return here.previous != null
                && here.placed != null
                && here.placed.isUnknown()
                && apply(here.previous.state, operation).equals(Optional.of(state));
    }

    private Optional<S> apply(S state, Operation<I, O> operation) {
        return operation
                .output()
                .map(output -> model.step(state, operation.input(), output))
                .orElseGet(() -> model.effect(state, operation.input()));
    }

    private void backtrack(Step<S, I, O> here) {
        if (here.placed != null) {
            (here.placed.isUnknown() ? unknownPlaced : placed).clear(here.index);
        }
    }

    private void recordDeadEnd(Step<S, I, O> here) {
        long firstReturn = firstReturn(here);
        if (!explanation.recordDeadEnd(
                here.state, firstReturn, placed.cardinality(), unknownPlaced.cardinality())) {
            return;
        }
        Deque<Operation<I, O>> last = new ArrayDeque<>();
        Step<S, I, O> step = here;
        while (step != null && step.placed != null && last.size() < Explanation.MAX_ENTRIES) {
            last.addFirst(step.placed);
            step = step.previous;
        }
        Stream<Operation<I, O>> open =
                Stream.concat(
                        IntStream.of(here.candidates).skip(1).mapToObj(known::get),
                        IntStream.range(0, unknown.size())
                                .filter(i -> !unknownPlaced.get(i))
                                .mapToObj(unknown::get)
                                .filter(each -> each.calledAt() < firstReturn));
        explanation.setDetails(last, known.get(here.candidates[0]), open);
    }
}
