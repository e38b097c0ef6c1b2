package io.flaredb.cli.bench;

import io.flaredb.bench.LoadResult;
import io.flaredb.bench.Workload;
import io.flaredb.bench.report.Summary;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.Table;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Formats benchmark results as a text table. */
public final class BenchTable {
    private BenchTable() {}

    /**
     * Builds one row per load from its median run. Failed and unsent operations are summed over all
     * runs.
     *
     * @param summaries must not be empty
     */
    static Table of(List<Summary> summaries) {
        boolean several = summaries.getFirst().runs() > 1;
        boolean atRate = summaries.getFirst().median().options().isFixedRate();
        List<String> header = new ArrayList<>(List.of("WORKLOAD", "IN FLIGHT", "PER SECOND"));
        if (several) {
            header.addAll(List.of("MIN/S", "MAX/S"));
        }
        header.addAll(List.of("P50 MS", "P90 MS", "P99 MS", "P99.9 MS", "MAX MS"));
        header.addAll(List.of("SERVER CPU US/OP", "CLIENT CPU US/OP"));
        header.addAll(List.of("CONFLICTS", "FAILED"));
        if (atRate) {
            header.add("NOT SENT");
        }
        Table table = new Table(header.toArray(String[]::new));
        for (Summary summary : summaries) {
            LoadResult result = summary.median();
            List<String> row = new ArrayList<>();
            row.add(name(result.options().workload()));
            row.add(Integer.toString(result.options().inFlight()));
            row.add(whole(result.perSecond()));
            if (several) {
                row.add(whole(summary.minPerSecond()));
                row.add(whole(summary.maxPerSecond()));
            }
            row.add(millis(result.latencies().p50()));
            row.add(millis(result.latencies().p90()));
            row.add(millis(result.latencies().p99()));
            row.add(millis(result.latencies().p999()));
            row.add(millis(result.latencies().max()));
            row.add(micros(result.serverCpuMicros()));
            row.add(micros(result.clientCpuMicros()));
            row.add(Long.toString(result.conflicts()));
            row.add(Long.toString(summary.failures()));
            if (atRate) {
                row.add(Long.toString(summary.notSent()));
            }
            table.add(row);
        }
        return table;
    }

    /** Returns the workload's name on the command line. */
    public static String name(Workload workload) {
        return Converters.Choice.name(workload);
    }

    public static String whole(double number) {
        return String.format(Locale.ROOT, "%.0f", number);
    }

    public static String millis(Duration duration) {
        return String.format(Locale.ROOT, "%.2f", duration.toNanos() / 1e6);
    }

    private static String micros(@Nullable Double micros) {
        return micros == null ? "-" : String.format(Locale.ROOT, "%.1f", micros);
    }
}
