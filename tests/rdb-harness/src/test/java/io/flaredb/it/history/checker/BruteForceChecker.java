package io.flaredb.it.history.checker;

import io.flaredb.it.history.Operation;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/**
 * Reference linearizability checker that tries every order of a tiny single-key history. It is too
 * slow for real histories, but simple enough to validate {@link Search}.
 */
final class BruteForceChecker<S, I, O> {
    private final ReferenceRegister<S, I, O> register;
    private final List<Operation<I, O>> history;
    private final Set<Position<S>> tried = new HashSet<>();

    /** A search position: the register state and the operations that are not yet linearized. */
    private record Position<S>(S state, List<Integer> remaining) {}

    private BruteForceChecker(ReferenceRegister<S, I, O> register, List<Operation<I, O>> history) {
        this.register = register;
        this.history = history;
    }

    static <S, I, O> boolean isLinearizable(
            ReferenceRegister<S, I, O> register, List<Operation<I, O>> history) {
        return new BruteForceChecker<>(register, history)
                .canComplete(
                        register.initial(), IntStream.range(0, history.size()).boxed().toList());
    }

    private boolean canComplete(S state, List<Integer> remaining) {
        if (remaining.stream().allMatch(i -> history.get(i).isUnknown())) {
            return true;
        }
        if (!tried.add(new Position<>(state, remaining))) {
            return false;
        }
        return remaining.stream()
                .filter(i -> mayBeNext(i, remaining))
                .anyMatch(i -> canPlace(state, i, remaining));
    }

    private boolean mayBeNext(int index, List<Integer> remaining) {
        long calledAt = history.get(index).calledAt();
        return remaining.stream().noneMatch(i -> history.get(i).returnedAt() < calledAt);
    }

    private boolean canPlace(S state, int index, List<Integer> remaining) {
        Operation<I, O> operation = history.get(index);
        List<Integer> rest = remaining.stream().filter(i -> i != index).toList();
        return register.transitions(state, operation.input()).stream()
                .filter(way -> operation.output().map(way.output()::equals).orElse(true))
                .anyMatch(way -> canComplete(way.after(), rest));
    }
}
