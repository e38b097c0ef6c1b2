package io.flaredb.it.torture;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.checker.CheckReport;
import io.flaredb.it.history.checker.LinearizabilityChecker;
import io.flaredb.it.history.file.HistoryFile;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.Model;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.it.torture.verdict.CasAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.verdict.RawAudit;
import io.flaredb.it.torture.workload.Workload;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The result of checking the histories of all keys.
 *
 * @param undecided keys on which the checker timed out twice
 */
record HistoryCheck(int keys, int operations, Set<String> undecided) {
    private static final long CHECKER_BYTES = 256L << 20;

    /** A check of one key's history that needs no search. */
    interface Audit<I, O> {
        void check(String key, List<Operation<I, O>> history, ProblemLog problems);
    }

    /**
     * Checks all histories, reports problems, and saves the histories of the affected keys.
     *
     * @param timeout time limit of the search; undecided keys get the same time again
     * @param report directory for the saved histories
     */
    static HistoryCheck of(Workload workload, Duration timeout, ProblemLog problems, Path report)
            throws IOException {
        CheckLimits limits = new CheckLimits(timeout.dividedBy(2), CHECKER_BYTES);
        HistoryCheck cas =
                check(
                        new CasRegister(),
                        HistoryFile.versioned(),
                        workload.casHistory().history(),
                        CasAudit::check,
                        limits,
                        limits,
                        problems,
                        report);
        HistoryCheck raw =
                check(
                        new RawRegister(),
                        HistoryFile.raw(),
                        workload.rawHistory().history(),
                        RawAudit::check,
                        limits,
                        limits,
                        problems,
                        report);
        Set<String> undecided = new TreeSet<>(cas.undecided);
        undecided.addAll(raw.undecided);
        return new HistoryCheck(cas.keys + raw.keys, cas.operations + raw.operations, undecided);
    }

    /**
     * Checks the histories of one key space.
     *
     * @param limits limits of the first search
     * @param retryLimits limits of a second search over the keys that remain undecided
     */
    static <S, I, O> HistoryCheck check(
            Model<S, I, O> model,
            HistoryFile<I, O> file,
            List<Operation<I, O>> history,
            Audit<I, O> audit,
            CheckLimits limits,
            CheckLimits retryLimits,
            ProblemLog problems,
            Path directory)
            throws IOException {
        Map<String, List<Operation<I, O>>> byKey =
                history.stream()
                        .collect(
                                Collectors.groupingBy(
                                        Operation::key, TreeMap::new, Collectors.toList()));
        Set<String> toKeep = new TreeSet<>();
        byKey.forEach((key, operations) -> {
            int before = problems.count();
            audit.check(key, operations, problems);
            if (problems.count() > before) {
                toKeep.add(key);
            }
        });
        CheckReport first = new LinearizabilityChecker<>(model, limits).check(history);
        Set<String> open = undecided(first);
        // Few keys remain, so each gets much more time than in the first search.
        CheckReport second =
                new LinearizabilityChecker<>(model, retryLimits)
                        .check(history.stream().filter(it -> open.contains(it.key())).toList());
        Stream.of(first, second)
                .flatMap(report -> report.violations().stream())
                .forEach(violation -> {
                    problems.report(Kind.VIOLATION, violation.toString());
                    toKeep.add(violation.key());
                });
        Set<String> undecided = undecided(second);
        toKeep.addAll(undecided);
        for (String key : toKeep) {
            String name = key.replace('/', '-') + ".history";
            file.write(directory.resolve(name), byKey.getOrDefault(key, List.of()));
        }
        return new HistoryCheck(byKey.size(), history.size(), undecided);
    }

    private static Set<String> undecided(CheckReport report) {
        return report.undecided().stream()
                .map(CheckReport.Undecided::key)
                .collect(Collectors.toCollection(TreeSet::new));
    }
}
