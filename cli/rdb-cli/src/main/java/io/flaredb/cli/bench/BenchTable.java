package io.flaredb.cli.bench;

import io.flaredb.bench.Workload;
import io.flaredb.bench.report.Summary;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import java.time.Duration;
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
    static Table<Summary> of(List<Summary> summaries) {
        Table<Summary> table =
                new Table<>(summaries)
                        .column("WORKLOAD", load -> load.median().options().workload())
                        .column("IN FLIGHT", load -> load.median().options().inFlight())
                        .column("PER SECOND", load -> whole(load.median().perSecond()));
        if (summaries.getFirst().runs() > 1) {
            table.column("MIN/S", load -> whole(load.minPerSecond()))
                    .column("MAX/S", load -> whole(load.maxPerSecond()));
        }
        table.column("P50 MS", load -> millis(load.median().latencies().p50()))
                .column("P90 MS", load -> millis(load.median().latencies().p90()))
                .column("P99 MS", load -> millis(load.median().latencies().p99()))
                .column("P99.9 MS", load -> millis(load.median().latencies().p999()))
                .column("MAX MS", load -> millis(load.median().latencies().max()))
                .column("SERVER CPU US/OP", load -> micros(load.median().serverCpuMicros()))
                .column("CLIENT CPU US/OP", load -> micros(load.median().clientCpuMicros()))
                .column("CONFLICTS", load -> load.median().conflicts())
                .column("FAILED", Summary::failures);
        if (summaries.getFirst().median().options().isFixedRate()) {
            table.column("NOT SENT", Summary::notSent);
        }
        return table;
    }

    /** Returns the workload's name on the command line. */
    public static String name(Workload workload) {
        return Output.nameOf(workload);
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
