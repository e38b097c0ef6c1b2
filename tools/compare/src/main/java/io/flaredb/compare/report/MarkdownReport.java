package io.flaredb.compare.report;

import io.flaredb.compare.load.Scenario;
import io.flaredb.compare.load.ScenarioResult;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.ToDoubleFunction;

/**
 * The report as text: Markdown whose columns line up, so that it also reads well on a terminal.
 * Grows as it is measured; for one thread.
 */
public final class MarkdownReport {
    private static final String OURS = "flaredb";
    private static final List<String> HEAD =
            List.of(
                    "load",
                    "in flight",
                    "system",
                    "ops/s",
                    "min..max",
                    "p50 us",
                    "p99 us",
                    "FlareDB is",
                    "min..max",
                    "warm-up s",
                    "compiling",
                    "rounds");

    private final SampleTable samples = new SampleTable();
    private final List<String> about;
    private final Map<String, String> missing;
    private final List<String> failures = new ArrayList<>();

    /**
     * @param about one line each: how it was measured, and on what
     * @param missing systems that were not measured, and why
     */
    public MarkdownReport(List<String> about, Map<String, String> missing) {
        this.about = List.copyOf(about);
        this.missing = Collections.unmodifiableMap(new LinkedHashMap<>(missing));
    }

    /** What was measured, to be added to. */
    public SampleTable samples() {
        return samples;
    }

    List<String> about() {
        return about;
    }

    Map<String, String> missing() {
        return missing;
    }

    /** Notes that a turn was not measured, or not all of it. */
    public void failed(String what) {
        failures.add(what);
    }

    /** What was noted so. */
    public List<String> failures() {
        return List.copyOf(failures);
    }

    /** The whole text. */
    public String markdown() {
        List<String> lines = new ArrayList<>();
        lines.add("# FlareDB and its peers");
        lines.add("");
        about.forEach(line -> lines.add("- " + line));
        missing.forEach((name, why) -> lines.add("- skipped " + name + ": " + why));
        failures.forEach(each -> lines.add("- FAILED: " + each));
        notes().forEach(note -> lines.add("- " + note));
        lines.add("");
        lines.addAll(table());
        lines.add("");
        return String.join("\n", lines);
    }

    /** What went wrong in loads that were measured: then their figures say little. */
    private List<String> notes() {
        List<String> notes = new ArrayList<>();
        for (String system : samples.systems()) {
            for (Scenario cell : samples.cells()) {
                samples.rounds(system, cell)
                        .forEach((round, result) -> {
                            if (result.failures() > 0 || result.conflicts() > 0) {
                                notes.add(note(system, cell, round, result));
                            }
                        });
            }
        }
        return notes;
    }

    private static String note(String system, Scenario cell, int round, ScenarioResult result) {
        String why = result.firstFailure() == null ? "" : "; " + result.firstFailure();
        return "%s, %s, round %d: %d failures, %d conflicts%s"
                .formatted(system, cell, round, result.failures(), result.conflicts(), why);
    }

    private List<String> table() {
        List<List<String>> rows = new ArrayList<>();
        rows.add(HEAD);
        for (Scenario cell : samples.cells()) {
            for (String system : samples.systems()) {
                samples.spread(system, cell, ScenarioResult::perSecond)
                        .ifPresent(throughput -> rows.add(row(cell, system, throughput)));
            }
        }
        return aligned(rows);
    }

    private List<String> row(Scenario cell, String system, SummaryStats throughput) {
        Optional<SummaryStats> ratio =
                system.equals(OURS) ? Optional.empty() : samples.ratio(OURS, system, cell);
        return List.of(
                cell.workload().name().toLowerCase(Locale.ROOT),
                Integer.toString(cell.inFlight()),
                system,
                whole(throughput.median()),
                whole(throughput.min()) + ".." + whole(throughput.max()),
                median(system, cell, ScenarioResult::p50Micros),
                median(system, cell, ScenarioResult::p99Micros),
                ratio.map(each -> times(each.median()) + "x").orElse("-"),
                ratio.map(each -> times(each.min()) + ".." + times(each.max())).orElse("-"),
                median(system, cell, ScenarioResult::warmUpSeconds),
                median(system, cell, result -> 100 * result.compilingShare()) + "%",
                Integer.toString(samples.rounds(system, cell).size()));
    }

    private String median(String system, Scenario cell, ToDoubleFunction<ScenarioResult> figure) {
        return samples.spread(system, cell, figure).map(each -> whole(each.median())).orElse("-");
    }

    private static String whole(double value) {
        return String.format(Locale.ROOT, "%,.0f", value);
    }

    private static String times(double value) {
        return String.format(Locale.ROOT, "%.2f", value);
    }

    /** The first row is the head; columns of figures are flush right. */
    private static List<String> aligned(List<List<String>> rows) {
        List<Integer> widths = new ArrayList<>();
        for (int i = 0; i < HEAD.size(); i++) {
            int column = i;
            widths.add(rows.stream().mapToInt(row -> row.get(column).length()).max().orElseThrow());
        }
        List<String> lines = new ArrayList<>();
        for (List<String> row : rows) {
            StringBuilder line = new StringBuilder("|");
            for (int i = 0; i < row.size(); i++) {
                String text = row.get(i);
                String padding = " ".repeat(widths.get(i) - text.length());
                line.append(' ').append(isText(i) ? text + padding : padding + text).append(" |");
            }
            lines.add(line.toString());
        }
        StringBuilder rule = new StringBuilder("|");
        for (int i = 0; i < HEAD.size(); i++) {
            String dashes = "-".repeat(widths.get(i) + 1);
            rule.append(isText(i) ? dashes + "-" : dashes + ":").append('|');
        }
        lines.add(1, rule.toString());
        return lines;
    }

    private static boolean isText(int column) {
        return column == 0 || column == 2;
    }
}
