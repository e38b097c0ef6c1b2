package io.flaredb.compare.report;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.bench.Workload;
import io.flaredb.compare.load.Scenario;
import io.flaredb.compare.load.ScenarioResult;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class MarkdownReportTest {
    private static final Scenario PUTS = new Scenario(Workload.PUT, 64, 8);

    private final MarkdownReport report =
            new MarkdownReport(List.of("2 rounds"), Map.of("redis", "gone"));
    private final SampleTable samples = report.samples();

    private void measured(String system, int round, double perSecond) {
        samples.add(
                system,
                round,
                new ScenarioResult(
                        PUTS.toString(), perSecond, 100, 1_000, 12.5, null, 48, 0.031, 0, 0, null));
    }

    /** A slowdown of the whole machine in round 2 must not affect the ratio. */
    @Test
    void comparesWithinEachRound() {
        measured("flaredb", 1, 30_000);
        measured("etcd", 1, 10_000);
        measured("flaredb", 2, 3_000);
        measured("etcd", 2, 1_000);
        measured("flaredb", 3, 32_000);
        measured("etcd", 3, 8_000);

        assertThat(samples.ratio("flaredb", "etcd", PUTS)).contains(new SummaryStats(3, 3, 4));
    }

    @Test
    void comparesOnlyCommonRounds() {
        measured("flaredb", 1, 30_000);
        measured("etcd", 1, 10_000);
        measured("flaredb", 2, 90_000);

        assertThat(samples.ratio("flaredb", "etcd", PUTS)).contains(new SummaryStats(3, 3, 3));
        assertThat(samples.ratio("flaredb", "redis", PUTS)).isEmpty();
    }

    @Test
    void showsMediansRangesAndRatios() {
        measured("flaredb", 1, 30_000);
        measured("flaredb", 2, 20_000);
        measured("etcd", 1, 10_000);
        measured("etcd", 2, 10_000);

        assertThat(report.markdown())
                .contains("- 2 rounds", "- skipped redis: gone")
                .containsPattern(
                        "put +\\| +8 \\| +64 \\| flaredb +\\| +25,000 \\| +20,000..30,000 \\|")
                .containsPattern("put +\\| +8 \\| +64 \\| etcd .*\\| +2.50x \\| +2.00..3.00 \\|");
    }

    @Test
    void showsWarmUpTimeAndJitShare() {
        measured("flaredb", 1, 30_000);

        assertThat(report.markdown()).containsPattern("flaredb .*\\| +48 \\| +3% \\|");
    }

    @Test
    void reportsFailuresAndConflicts() {
        samples.add(
                "etcd",
                1,
                new ScenarioResult(
                        "cas:1",
                        10,
                        100,
                        1_000,
                        12.5,
                        null,
                        48,
                        0.031,
                        3,
                        2,
                        "StatusRuntimeException: late"));

        samples.add(
                "redis",
                1,
                new ScenarioResult("cas:1", 10, 100, 1_000, 12.5, null, 48, 0.031, 3, 0, null));

        assertThat(report.markdown())
                .contains("etcd, cas:1, round 1: 2 failures, 3 conflicts; StatusRuntimeException")
                .contains("redis, cas:1, round 1: 0 failures, 3 conflicts\n");
    }

    @Test
    void reportsFailedTrialsAndRoundCounts() {
        measured("flaredb", 1, 30_000);
        measured("flaredb", 2, 20_000);
        measured("etcd", 1, 10_000);
        report.failed("round 2, etcd: ended");

        assertThat(report.markdown())
                .contains("- FAILED: round 2, etcd: ended")
                .containsPattern("flaredb .*\\| +2 \\|\n")
                .containsPattern("etcd .*\\| +1 \\|\n");
        JsonObject json = JsonParser.parseString(JsonComparisonReport.of(report)).getAsJsonObject();
        assertThat(json.getAsJsonArray("failed")).hasSize(1);
    }

    @Test
    void keepsEveryMeasurementInTheJson() {
        measured("flaredb", 1, 30_000);
        measured("flaredb", 2, 20_000);

        JsonObject json = JsonParser.parseString(JsonComparisonReport.of(report)).getAsJsonObject();

        JsonArray results = json.getAsJsonArray("results");
        assertThat(results).hasSize(1);
        JsonObject rounds = results.get(0).getAsJsonObject().getAsJsonObject("rounds");
        assertThat(rounds.keySet()).containsExactly("1", "2");
        assertThat(rounds.getAsJsonObject("2").get("perSecond").getAsDouble()).isEqualTo(20_000);
    }

    @Test
    void computesMedianOfEvenAndOddCounts() {
        assertThat(SummaryStats.of(List.of(4.0, 1.0, 3.0, 2.0)))
                .isEqualTo(new SummaryStats(2.5, 1, 4));
        assertThat(SummaryStats.of(List.of(5.0, 1.0, 3.0))).isEqualTo(new SummaryStats(3, 1, 5));
    }

    @Test
    void showsCpuTimePerOperationIfKnown() {
        measured("flaredb", 1, 30_000);

        assertThat(report.markdown()).containsPattern("1,000 \\| +12.5 \\| +- \\|");
    }
}
