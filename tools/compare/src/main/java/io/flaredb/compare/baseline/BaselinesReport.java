package io.flaredb.compare.baseline;

import io.flaredb.bench.LoadResult;
import io.flaredb.cli.bench.BenchTable;
import io.flaredb.cli.output.Table;
import io.flaredb.compare.baseline.BaselineRunner.Measured;
import java.util.List;
import java.util.Locale;
import java.util.OptionalDouble;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The measured baselines, with the cluster's throughput as a share of each.
 *
 * @param clusterResults empty if the cluster was not measured
 */
record BaselinesReport(List<Measured> baselines, List<LoadResult> clusterResults) {
    BaselinesReport {
        baselines = List.copyOf(baselines);
        clusterResults = List.copyOf(clusterResults);
    }

    /** Returns a table with one row per baseline. */
    Table<Measured> table() {
        return new Table<>(baselines)
                .column("BASELINE", each -> each.baseline().title())
                .column("IN FLIGHT", each -> each.result().options().inFlight())
                .column("PER SECOND", each -> BenchTable.whole(each.result().perSecond()))
                .column("P50 MS", each -> BenchTable.millis(each.result().latencies().p50()))
                .column("P99 MS", each -> BenchTable.millis(each.result().latencies().p99()))
                .column("FLAREDB", this::shares);
    }

    private String shares(Measured baseline) {
        return comparableTo(baseline).stream()
                .map(clusterResult -> share(clusterResult, baseline.result()))
                .collect(Collectors.joining(", "));
    }

    private static String share(LoadResult clusterResult, LoadResult baseline) {
        String reached =
                BenchTable.name(clusterResult.options().workload())
                        + " "
                        + BenchTable.whole(clusterResult.perSecond());
        OptionalDouble share = shareOf(clusterResult, baseline);
        return share.isEmpty()
                ? reached
                : String.format(Locale.ROOT, "%s (%.0f%%)", reached, 100 * share.getAsDouble());
    }

    record ReportJson(List<BaselineJson> baselines) {}

    record BaselineJson(
            String baseline,
            int inFlight,
            double perSecond,
            double p50Us,
            double p99Us,
            boolean steady,
            long failures,
            @Nullable String firstFailure,
            List<ShareJson> flaredb) {}

    /**
     * @param share null if the baseline had no successful operation
     */
    record ShareJson(
            String workload,
            double perSecond,
            @Nullable Double share,
            boolean steady,
            long failures,
            @Nullable String firstFailure) {}

    ReportJson json() {
        return new ReportJson(baselines.stream().map(this::json).toList());
    }

    private BaselineJson json(Measured measured) {
        LoadResult result = measured.result();
        return new BaselineJson(
                measured.baseline().name().toLowerCase(Locale.ROOT),
                result.options().inFlight(),
                result.perSecond(),
                result.latencies().p50().toNanos() / 1e3,
                result.latencies().p99().toNanos() / 1e3,
                result.steady(),
                result.failures(),
                result.firstFailure(),
                comparableTo(measured).stream()
                        .map(clusterResult -> json(clusterResult, result))
                        .toList());
    }

    private static ShareJson json(LoadResult clusterResult, LoadResult baseline) {
        OptionalDouble share = shareOf(clusterResult, baseline);
        return new ShareJson(
                BenchTable.name(clusterResult.options().workload()),
                clusterResult.perSecond(),
                share.isPresent() ? share.getAsDouble() : null,
                clusterResult.steady(),
                clusterResult.failures(),
                clusterResult.firstFailure());
    }

    /** Returns the cluster's results that the baseline is compared with. */
    private List<LoadResult> comparableTo(Measured baseline) {
        return clusterResults.stream()
                .filter(each ->
                        baseline.baseline().bounds().contains(each.options().workload())
                                && each.options().inFlight()
                                        == baseline.result().options().inFlight())
                .toList();
    }

    /** Returns empty if the baseline had no successful operation. */
    private static OptionalDouble shareOf(LoadResult clusterResult, LoadResult baseline) {
        return baseline.operations() == 0
                ? OptionalDouble.empty()
                : OptionalDouble.of(clusterResult.perSecond() / baseline.perSecond());
    }
}
