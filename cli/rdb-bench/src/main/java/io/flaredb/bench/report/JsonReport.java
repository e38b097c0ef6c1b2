package io.flaredb.bench.report;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonObject;
import io.flaredb.bench.Latencies;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.Window;
import io.flaredb.bench.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Serializes a benchmark {@link Report} as JSON. The components of records become snake-case
 * fields.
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

    private record ThroughputJson(double median, double min, double max) {}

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
    private static String name(Workload workload) {
        return workload.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    private static Map<String, @Nullable Object> toJson(Report report) {
        Map<String, @Nullable Object> json = new LinkedHashMap<>();
        json.put("schema", SCHEMA);
        json.put("started", report.started().toString());
        json.put("target", report.target());
        json.put("clients", report.clients());
        json.put("machine", report.machine());
        json.put("data", report.set());
        json.put("results", report.results().stream().map(JsonReport::toJson).toList());
        json.put("summary", report.summaries().stream().map(JsonReport::toJson).toList());
        return json;
    }

    private static Map<String, @Nullable Object> toJson(LoadResult result) {
        Map<String, @Nullable Object> json = toJson(result.options());
        json.put("measure_seconds", seconds(result.options().duration()));
        json.put("warm_up_seconds", seconds(result.warmedUp()));
        json.put("steady", result.steady());
        json.put("operations", result.operations());
        json.put("conflicts", result.conflicts());
        json.put("failures", result.failures());
        json.put("late", result.late());
        json.put("not_sent", result.notSent());
        json.put("first_failure", result.firstFailure());
        json.put("seconds", seconds(result.elapsed()));
        json.put("per_second", result.perSecond());
        json.put("latency_us", toJson(result.latencies()));
        json.put("server_cpu_us_per_op", result.serverCpuMicros());
        json.put("client_cpu_us_per_op", result.clientCpuMicros());
        json.put(
                "percentiles",
                result.latencies().curve().stream()
                        .map(point -> List.of(point.percentile(), micros(point.latency())))
                        .toList());
        json.put("windows", result.windows().stream().map(JsonReport::toJson).toList());
        return json;
    }

    private static Map<String, @Nullable Object> toJson(Summary summary) {
        LoadResult median = summary.median();
        Map<String, @Nullable Object> json = toJson(median.options());
        json.put("runs", summary.runs());
        json.put(
                "per_second",
                new ThroughputJson(
                        median.perSecond(), summary.minPerSecond(), summary.maxPerSecond()));
        json.put("latency_us", toJson(median.latencies()));
        json.put("server_cpu_us_per_op", median.serverCpuMicros());
        json.put("client_cpu_us_per_op", median.clientCpuMicros());
        json.put("failures", summary.failures());
        json.put("not_sent", summary.notSent());
        return json;
    }

    private static Map<String, @Nullable Object> toJson(Latencies latencies) {
        Map<String, @Nullable Object> json = new LinkedHashMap<>();
        json.put("p50", micros(latencies.p50()));
        json.put("p90", micros(latencies.p90()));
        json.put("p99", micros(latencies.p99()));
        json.put("p99.9", micros(latencies.p999()));
        json.put("max", micros(latencies.max()));
        return json;
    }

    private static WindowJson toJson(Window window) {
        return new WindowJson(seconds(window.end()), window.perSecond(), micros(window.p99()));
    }

    private static Map<String, @Nullable Object> toJson(LoadOptions options) {
        Map<String, @Nullable Object> json = new LinkedHashMap<>();
        json.put("workload", name(options.workload()));
        json.put("in_flight", options.inFlight());
        json.put("rate", options.isFixedRate() ? options.perSecond() : null);
        return json;
    }

    private static double seconds(Duration duration) {
        return duration.toNanos() / 1e9;
    }

    private static double micros(Duration duration) {
        return duration.toNanos() / 1e3;
    }
}
