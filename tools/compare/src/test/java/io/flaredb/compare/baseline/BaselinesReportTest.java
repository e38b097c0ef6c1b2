package io.flaredb.compare.baseline;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.bench.CpuTime;
import io.flaredb.bench.Latencies;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.JsonFormat;
import io.flaredb.compare.baseline.BaselineRunner.Measured;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class BaselinesReportTest {
    @Test
    void reportsThroughputAsAShareOfTheBaseline() {
        BaselinesReport report = report(result(200, 0, null), result(50, 0, null));

        assertThat(report.table().lines().getLast()).endsWith("put 50 (25%)");
        assertThat(share(report).get("share").getAsDouble()).isEqualTo(0.25);
    }

    @Test
    void reportsNoShareIfTheBaselineHadNoSuccessfulOperation() {
        BaselinesReport report = report(result(0, 3, "the disk is full"), result(0, 0, null));

        assertThat(report.table().lines().getLast()).endsWith("put 0");
        assertThat(share(report).get("share").isJsonNull()).isTrue();
    }

    @Test
    void reportsFailures() {
        BaselinesReport report = report(result(9, 3, "full"), result(9, 4, "late"));

        JsonObject baseline = baseline(report);
        assertThat(baseline.get("failures").getAsLong()).isEqualTo(3);
        assertThat(baseline.get("first_failure").getAsString()).isEqualTo("full");
        assertThat(baseline.get("steady").getAsBoolean()).isTrue();
        assertThat(share(report).get("failures").getAsLong()).isEqualTo(4);
        assertThat(share(report).get("first_failure").getAsString()).isEqualTo("late");
    }

    private static JsonObject baseline(BaselinesReport report) {
        String json = new JsonFormat(Encoding.UTF8).format(report.json());
        return JsonParser.parseString(json)
                .getAsJsonObject()
                .getAsJsonArray("baselines")
                .get(0)
                .getAsJsonObject();
    }

    private static JsonObject share(BaselinesReport report) {
        return baseline(report).getAsJsonArray("flaredb").get(0).getAsJsonObject();
    }

    private static BaselinesReport report(LoadResult baseline, LoadResult cluster) {
        return new BaselinesReport(
                List.of(new Measured(Baseline.UNARY_ECHO, baseline)), List.of(cluster));
    }

    private static LoadResult result(long operations, long failures, @Nullable String failure) {
        Duration none = Duration.ZERO;
        return new LoadResult(
                new LoadOptions(Workload.PUT, 4, 0, new WarmUp(none, none), Duration.ofSeconds(1)),
                none,
                true,
                operations,
                0,
                failures,
                0,
                0,
                failure,
                Duration.ofSeconds(1),
                CpuTime.UNKNOWN,
                new Latencies(none, none, none, none, none, List.of()),
                List.of());
    }
}
