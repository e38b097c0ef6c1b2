package io.flaredb.it.torture.verdict;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Checks invariants of one CAS key's history without a search. This check is independent of the
 * linearizability checker and always terminates.
 *
 * <p>Written values are unique, so versions and values must map one to one. The final read must not
 * return a version below an acknowledged one.
 */
public final class CasAudit {
    private final String key;
    private final ProblemLog problems;
    private final Map<String, Long> versionOf = new HashMap<>();
    private final Map<Long, String> valueOf = new HashMap<>();
    private long highestAcknowledged;
    private long highestAcknowledgedCalledAt;
    private long highestDelete;
    private long lastRangeDeleteReturnedAt = -1;

    private CasAudit(String key, ProblemLog problems) {
        this.key = key;
        this.problems = problems;
    }

    /**
     * Checks one key.
     *
     * @param history the key's operations, ending with a read from the recovered cluster
     */
    public static void check(
            String key, List<Operation<Input, Output>> history, ProblemLog problems) {
        CasAudit audit = new CasAudit(key, problems);
        history.forEach(audit::observe);
        FinalRead.of(history)
                .ifPresentOrElse(
                        audit::checkFinalRead,
                        () ->
                                problems.report(
                                        Kind.NOT_RECOVERED, key + " could not be read at the end"));
    }

    private void observe(Operation<Input, Output> operation) {
        if (operation.input() instanceof Input.RangeDelete) {
            lastRangeDeleteReturnedAt = Math.max(lastRangeDeleteReturnedAt, operation.returnedAt());
        }
        if (operation.isUnknown()) {
            if (operation.input() instanceof Input.Delete(long expected)) {
                highestDelete = max(highestDelete, expected);
            }
            return;
        }
        switch (operation.output().orElseThrow()) {
            case Output.Found(long version, String value) -> checkOneToOne(version, value);
            case Output.Conflict conflict ->
                    conflict.value().ifPresent(value -> checkOneToOne(conflict.version(), value));
            case Output.Absent absent -> {}
            case Output.At at -> {} // carries no value
            case Output.Swapped(long version) -> swapped(operation, version);
        }
    }

    private void swapped(Operation<Input, Output> operation, long version) {
        switch (operation.input()) {
            case Input.Put put -> written(operation, version, put.value());
            case Input.Overwrite overwrite -> written(operation, version, overwrite.value());
            case Input.RangeDelete _ -> {}
            case Input.Delete delete ->
                    highestDelete = max(highestDelete, delete.expectedVersion());
            case Input.Get get ->
                    problems.report(
                            Kind.UNEXPECTED_ERROR, key + ": a read returned the result of a write");
        }
    }

    private void written(Operation<Input, Output> operation, long version, String value) {
        checkOneToOne(version, value);
        if (isBelow(highestAcknowledged, version)) {
            highestAcknowledged = version;
            highestAcknowledgedCalledAt = operation.calledAt();
        }
    }

    private void checkOneToOne(long version, String value) {
        Long otherVersion = versionOf.putIfAbsent(value, version);
        if (otherVersion != null && otherVersion != version) {
            problems.report(
                    Kind.DOUBLED,
                    "%s: value %s has versions %d and %d"
                            .formatted(key, value, otherVersion, version));
        }
        String otherValue = valueOf.putIfAbsent(version, value);
        if (otherValue != null && !otherValue.equals(value)) {
            problems.report(
                    Kind.REUSED_VERSION,
                    "%s: version %d has values %s and %s"
                            .formatted(key, version, otherValue, value));
        }
    }

    private void checkFinalRead(Output last) {
        boolean lost =
                switch (last) {
                    case Output.Found(long version, String value) ->
                            isBelow(version, highestAcknowledged);
                    case Output.Absent absent ->
                            isBelow(highestDelete, highestAcknowledged)
                                    && lastRangeDeleteReturnedAt < highestAcknowledgedCalledAt;
                    case Output.Swapped swapped -> true;
                    case Output.Conflict conflict -> true;
                    case Output.At at -> true;
                };
        if (lost) {
            problems.report(
                    Kind.LOST,
                    ("%s: version %d was acknowledged and the highest deleted version"
                                    + " is %d, but the final read returned %s")
                            .formatted(key, highestAcknowledged, highestDelete, last));
        }
    }

    private static boolean isBelow(long version, long other) {
        return Long.compareUnsigned(version, other) < 0;
    }

    private static long max(long version, long other) {
        return isBelow(version, other) ? other : version;
    }
}
