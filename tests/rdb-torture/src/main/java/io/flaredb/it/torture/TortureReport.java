package io.flaredb.it.torture;

import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.workload.CoordinationWorkload;
import io.flaredb.it.torture.workload.OperationStats;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * The result of a torture run.
 *
 * @param snapshots number of snapshots that replicas installed
 * @param steps number of steps that the schedulers started
 */
record TortureReport(
        TortureOptions options,
        OperationStats stats,
        Timeline timeline,
        ProblemLog problems,
        HistoryCheck verdicts,
        CoordinationWorkload.Coverage coverage,
        long snapshots,
        long steps,
        long splits,
        long merges,
        long forwardedWrites,
        long etcdRevisions) {
    /** The overall verdict. */
    enum Verdict {
        /** All checks passed. */
        HOLDS,
        /** At least one check failed. */
        BROKEN,
        /** No violation was found, but the checker timed out on some keys. */
        UNDECIDED;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    Verdict verdict() {
        if (!problems.none()) {
            return Verdict.BROKEN;
        }
        return verdicts.undecided().isEmpty() ? Verdict.HOLDS : Verdict.UNDECIDED;
    }

    /** Returns a one-line summary that scripts can search for. */
    String summary() {
        return ("torture: seed=%d minutes=%d tried=%d acknowledged=%d unknown=%d failed=%d"
                        + " resolved=%d"
                        + " timestamps=%d faults=%s snapshots=%d scheduler-steps=%d splits=%d merges=%d keys=%d range-deletes=%d"
                        + " watch-events=%d resyncs=%d expirations=%d locks=%d fenced-writes=%d"
                        + " transactions=%d transfers=%d audits=%d forwarded-writes=%d etcd-revisions=%d"
                        + " violations=%d lost=%d doubled=%d"
                        + " reused-versions=%d repeated-timestamps=%d"
                        + " watch-mismatches=%d early-expiries=%d not-expired=%d fencing-violations=%d"
                        + " anomalies=%d wrong-totals=%d still-locked=%d no-progress=%d"
                        + " undecided=%d replicas=%s"
                        + " no-failover=%d unexpected=%d longest-gap-ms=%d verdict=%s")
                .formatted(
                        options.seed(),
                        options.duration().toMinutes(),
                        stats.tried(),
                        stats.of(Outcome.ACKNOWLEDGED),
                        stats.of(Outcome.UNKNOWN),
                        stats.of(Outcome.FAILED),
                        stats.resolvedSoFar(),
                        stats.of(OperationStats.Kind.TIMESTAMPS, Outcome.ACKNOWLEDGED),
                        timeline.summary(),
                        snapshots,
                        steps,
                        splits,
                        merges,
                        verdicts.keys(),
                        rangeDeletes(),
                        coverage.watchEvents(),
                        coverage.resyncs(),
                        coverage.expirations(),
                        coverage.acquisitions(),
                        coverage.fencedWrites(),
                        stats.of(OperationStats.Kind.LIST_TRANSACTION, Outcome.ACKNOWLEDGED),
                        stats.of(OperationStats.Kind.BANK_TRANSFER, Outcome.ACKNOWLEDGED),
                        stats.of(OperationStats.Kind.BANK_AUDIT, Outcome.ACKNOWLEDGED),
                        forwardedWrites,
                        etcdRevisions,
                        problems.count(Kind.VIOLATION),
                        problems.count(Kind.LOST),
                        problems.count(Kind.DOUBLED),
                        problems.count(Kind.REUSED_VERSION),
                        problems.count(Kind.REPEATED_TIMESTAMP),
                        problems.count(Kind.WATCH_MISMATCH),
                        problems.count(Kind.EARLY_EXPIRY),
                        problems.count(Kind.NOT_EXPIRED),
                        problems.count(Kind.FENCING),
                        problems.count(Kind.ANOMALY),
                        problems.count(Kind.WRONG_TOTAL),
                        problems.count(Kind.STILL_LOCKED),
                        problems.count(Kind.NO_PROGRESS),
                        verdicts.undecided().size(),
                        replicas(),
                        problems.count(Kind.NO_FAILOVER),
                        problems.count(Kind.UNEXPECTED_ERROR)
                                + problems.count(Kind.UNEXPECTED_EXIT),
                        stats.longestGapMillis(),
                        verdict());
    }

    private long rangeDeletes() {
        return stats.of(OperationStats.Kind.RAW_DELETE_RANGE, Outcome.ACKNOWLEDGED)
                + stats.of(OperationStats.Kind.CAS_DELETE_RANGE, Outcome.ACKNOWLEDGED);
    }

    private String replicas() {
        if (problems.count(Kind.REPLICAS_DIFFER) > 0) {
            return "different";
        }
        return problems.count(Kind.NOT_RECOVERED) > 0 ? "not-recovered" : "equal";
    }

    /** Writes {@code report.md} and {@code availability.png}. */
    void write() throws IOException {
        List<String> lines = new ArrayList<>();
        lines.add(
                switch (verdict()) {
                    case HOLDS -> "All checks passed.";
                    case BROKEN -> "**At least one check failed.**";
                    case UNDECIDED -> "**Undecided:** the checker timed out on some keys.";
                });
        lines.add("");
        lines.add("`" + summary() + "`");
        lines.add("");
        lines.add("![availability](availability.png)");
        lines.add("");
        operations(lines);
        faults(lines);
        verdicts(lines);
        write(lines, options, timeline, problems);
        AvailabilityPlot.write(
                options.report().resolve("availability.png"), stats.perSecond(), timeline.spans());
    }

    /** Writes {@code report.md} for a run whose histories could not be checked. */
    static void writeAborted(TortureOptions options, Timeline timeline, ProblemLog problems)
            throws IOException {
        write(List.of("**The run was aborted.**", ""), options, timeline, problems);
    }

    private static void write(
            List<String> results, TortureOptions options, Timeline timeline, ProblemLog problems)
            throws IOException {
        List<String> lines = new ArrayList<>(List.of("# Torture run, seed " + options.seed(), ""));
        lines.addAll(results);
        lines.addAll(List.of("## Timeline", "", "```", String.join("\n", timeline.lines()), "```"));
        lines.addAll(problems.markdown());
        Files.write(options.report().resolve("report.md"), lines);
    }

    private void operations(List<String> lines) {
        lines.add("## Operations");
        lines.add("");
        lines.add("| kind | tried | acknowledged | unknown | failed |");
        lines.add("|---|---|---|---|---|");
        for (OperationStats.Kind kind : OperationStats.Kind.values()) {
            long acknowledged = stats.of(kind, Outcome.ACKNOWLEDGED);
            long unknown = stats.of(kind, Outcome.UNKNOWN);
            long failed = stats.of(kind, Outcome.FAILED);
            lines.add(
                    "| %s | %d | %d | %d | %d |"
                            .formatted(
                                    kind,
                                    acknowledged + unknown + failed,
                                    acknowledged,
                                    unknown,
                                    failed));
        }
        lines.add("");
        lines.add(
                "Unknown outcomes that were resolved and are counted under their result: %d."
                        .formatted(stats.resolvedSoFar()));
        lines.add("");
        lines.add(
                "Longest time without an acknowledged operation: %d ms."
                        .formatted(stats.longestGapMillis()));
        lines.add("");
    }

    private void faults(List<String> lines) {
        lines.add("## Faults");
        lines.add("");
        lines.add(
                "Snapshots installed: %d. Scheduler steps started: %d."
                        .formatted(snapshots, steps));
        lines.add("");
        lines.add("| fault | injected |");
        lines.add("|---|---|");
        timeline.counts()
                .forEach((fault, count) ->
                        lines.add("| %s | %d |".formatted(fault.option(), count)));
        lines.add("");
    }

    private void verdicts(List<String> lines) {
        lines.add("## Verdicts");
        lines.add("");
        lines.add("| problem | count |");
        lines.add("|---|---|");
        for (Kind kind : Kind.values()) {
            lines.add("| %s | %d |".formatted(kind, problems.count(kind)));
        }
        lines.add("");
        lines.add(
                "%d operations on %d keys were checked; undecided: %d %s"
                        .formatted(
                                verdicts.operations(),
                                verdicts.keys(),
                                verdicts.undecided().size(),
                                verdicts.undecided()));
        lines.add("");
    }
}
