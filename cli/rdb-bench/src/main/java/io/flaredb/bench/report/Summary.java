package io.flaredb.bench.report;

import io.flaredb.bench.LoadResult;
import java.time.Duration;
import java.util.Comparator;
import java.util.DoubleSummaryStatistics;
import java.util.List;

/**
 * Summarizes repeated runs of the same load.
 *
 * @param median the run with the median throughput or, at a fixed rate, the median p99; for an even
 *     number of runs, the slower of the middle two
 * @param minPerSecond the lowest throughput, in operations per second
 * @param maxPerSecond the highest throughput, in operations per second
 * @param failures the failed operations of all runs
 * @param notSent the unsent operations of all runs
 * @param runs the number of runs
 */
public record Summary(
        LoadResult median,
        double minPerSecond,
        double maxPerSecond,
        long failures,
        long notSent,
        int runs) {
    /** Fixed-rate runs have nearly identical throughput, so they are ordered by latency. */
    private static final Comparator<LoadResult> SLOWEST_FIRST =
            Comparator.comparing((LoadResult run) ->
                            run.options().isFixedRate() ? run.latencies().p99() : Duration.ZERO)
                    .reversed()
                    .thenComparingDouble(LoadResult::perSecond);

    /** Summarizes one or more runs. */
    static Summary of(List<LoadResult> runs) {
        List<LoadResult> sorted = runs.stream().sorted(SLOWEST_FIRST).toList();
        DoubleSummaryStatistics perSecond =
                runs.stream().mapToDouble(LoadResult::perSecond).summaryStatistics();
        return new Summary(
                sorted.get((sorted.size() - 1) / 2),
                perSecond.getMin(),
                perSecond.getMax(),
                runs.stream().mapToLong(LoadResult::failures).sum(),
                runs.stream().mapToLong(LoadResult::notSent).sum(),
                sorted.size());
    }
}
