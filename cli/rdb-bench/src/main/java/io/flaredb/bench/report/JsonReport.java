package io.flaredb.bench.report;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonObject;
import com.google.gson.annotations.SerializedName;
import io.flaredb.bench.DataSet;
import io.flaredb.bench.Latencies;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.Window;
import io.flaredb.bench.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * Serializes a benchmark {@link Report} as JSON. The nested records define the schema; their
 * component names become snake-case field names.
 */
public final class JsonReport {
    /**
     * The schema version. It changes when a field is removed or redefined, not when one is added.
     */
    public static final String SCHEMA = "flaredb-bench/1";

    private static final Gson GSON =
            new GsonBuilder()
                    .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
                    .setPrettyPrinting()
                    .serializeNulls()
                    .create();

    private record ReportJson(
            String schema,
            String started,
            String target,
            int clients,
            Machine machine,
            DataSet data,
            List<ResultJson> results,
            List<SummaryJson> summary) {}

    private record ResultJson(
            String workload,
            int inFlight,
            @Nullable Integer rate,
            double measureSeconds,
            double warmUpSeconds,
            boolean steady,
            long operations,
            long conflicts,
            long failures,
            long late,
            long notSent,
            @Nullable String firstFailure,
            double seconds,
            double perSecond,
            LatencyJson latencyUs,
            @Nullable Double serverCpuUsPerOp,
            @Nullable Double clientCpuUsPerOp,
            List<List<Double>> percentiles,
            List<WindowJson> windows) {}

    private record SummaryJson(
            String workload,
            int inFlight,
            @Nullable Integer rate,
            int runs,
            ThroughputJson perSecond,
            LatencyJson latencyUs,
            @Nullable Double serverCpuUsPerOp,
            @Nullable Double clientCpuUsPerOp,
            long failures,
            long notSent) {}

    private record ThroughputJson(double median, double min, double max) {}

    private record LatencyJson(
            double p50, double p90, double p99, @SerializedName("p99.9") double p999, double max) {}

    private record WindowJson(double endSeconds, double perSecond, double p99Us) {}

    private JsonReport() {}

    /**
     * Writes the report to a file, replacing its contents.
     *
     * @throws IOException if the file cannot be written
     */
    public static void write(Report report, Path file) throws IOException {
        Files.writeString(file, GSON.toJson(toJson(report)) + '\n');
    }

    /** Returns the report as a JSON tree. */
    public static JsonObject of(Report report) {
        return GSON.toJsonTree(toJson(report)).getAsJsonObject();
    }

    /** Returns the name of a workload as it is written on the command line. */
    static String name(Workload workload) {
        return workload.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    private static ReportJson toJson(Report report) {
        return new ReportJson(
                SCHEMA,
                report.started().toString(),
                report.target(),
                report.clients(),
                report.machine(),
                report.set(),
                report.results().stream().map(JsonReport::toJson).toList(),
                report.summaries().stream().map(JsonReport::toJson).toList());
    }

    private static ResultJson toJson(LoadResult result) {
        LoadOptions options = result.options();
        return new ResultJson(
                name(options.workload()),
                options.inFlight(),
                rate(options),
                seconds(options.duration()),
                seconds(result.warmedUp()),
                result.steady(),
                result.operations(),
                result.conflicts(),
                result.failures(),
                result.late(),
                result.notSent(),
                result.firstFailure(),
                seconds(result.elapsed()),
                result.perSecond(),
                toJson(result.latencies()),
                result.serverCpuMicros(),
                result.clientCpuMicros(),
                result.latencies().curve().stream()
                        .map(point -> List.of(point.percentile(), micros(point.latency())))
                        .toList(),
                result.windows().stream().map(JsonReport::toJson).toList());
    }

    private static SummaryJson toJson(Summary summary) {
        LoadResult median = summary.median();
        LoadOptions options = median.options();
        return new SummaryJson(
                name(options.workload()),
                options.inFlight(),
                rate(options),
                summary.runs(),
                new ThroughputJson(
                        median.perSecond(), summary.minPerSecond(), summary.maxPerSecond()),
                toJson(median.latencies()),
                median.serverCpuMicros(),
                median.clientCpuMicros(),
                summary.failures(),
                summary.notSent());
    }

    private static LatencyJson toJson(Latencies latencies) {
        return new LatencyJson(
                micros(latencies.p50()),
                micros(latencies.p90()),
                micros(latencies.p99()),
                micros(latencies.p999()),
                micros(latencies.max()));
    }

    private static WindowJson toJson(Window window) {
        return new WindowJson(seconds(window.end()), window.perSecond(), micros(window.p99()));
    }

    private static @Nullable Integer rate(LoadOptions options) {
        return options.isFixedRate() ? options.perSecond() : null;
    }

    private static double seconds(Duration duration) {
        return duration.toNanos() / 1e9;
    }

    private static double micros(Duration duration) {
        return duration.toNanos() / 1e3;
    }
}
