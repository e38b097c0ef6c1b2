package io.flaredb.it.torture.verdict;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.List;
import java.util.Optional;

/**
 * Checks one raw key's history for lost writes, without a search. The final read must return the
 * result of a write, and no acknowledged write may have started after that write returned.
 */
public final class RawAudit {
    private RawAudit() {}

    /**
     * Checks one key.
     *
     * @param history the key's operations, ending with a read from the recovered cluster
     */
    public static void check(
            String key, List<Operation<Input, Output>> history, ProblemLog problems) {
        Optional<Output> last = FinalRead.of(history);
        if (last.isEmpty()) {
            problems.report(Kind.NOT_RECOVERED, key + " could not be read at the end");
            return;
        }
        Optional<String> value =
                last.get() instanceof Output.Found(var found) ? found : Optional.empty();
        long lastAcknowledged =
                history.stream()
                        .filter(each -> !each.isUnknown() && isWrite(each.input()))
                        .mapToLong(Operation::calledAt)
                        .max()
                        .orElse(-1);
        boolean isExplained =
                (value.isEmpty() && lastAcknowledged < 0)
                        || history.stream()
                                .filter(each -> resultsIn(each.input(), value))
                                .anyMatch(each -> each.returnedAt() >= lastAcknowledged);
        if (!isExplained) {
            problems.report(
                    Kind.LOST,
                    "%s: a write called at %d was acknowledged, but the final read returned %s"
                            .formatted(key, lastAcknowledged, value));
        }
    }

    private static boolean isWrite(Input input) {
        return switch (input) {
            case Input.Get get -> false;
            case Input.Put put -> true;
            case Input.Delete delete -> true;
        };
    }

    private static boolean resultsIn(Input input, Optional<String> value) {
        return switch (input) {
            case Input.Get get -> false;
            case Input.Put put -> value.equals(Optional.of(put.value()));
            case Input.Delete delete -> value.isEmpty();
        };
    }
}
