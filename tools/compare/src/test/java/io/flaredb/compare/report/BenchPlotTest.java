package io.flaredb.compare.report;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.flaredb.bench.CpuTime;
import io.flaredb.bench.DataSet;
import io.flaredb.bench.Latencies;
import io.flaredb.bench.Latencies.Point;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Window;
import io.flaredb.bench.Workload;
import io.flaredb.bench.report.JsonReport;
import io.flaredb.bench.report.Machine;
import io.flaredb.bench.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BenchPlotTest {
    @TempDir Path directory;

    @Test
    void plotsOnlyTheMedianRunOfALoad() throws IOException {
        Path median = plot("median.png", run(200));

        assertThat(plot("all.png", run(300), run(100), run(200))).hasSameBinaryContentAs(median);
        assertThat(Files.mismatch(plot("other.png", run(300)), median)).isNotNegative();
    }

    @Test
    void plotsALoadWithoutSuccessfulOperations() throws IOException {
        assertThat(ImageIO.read(plot("failed.png", run(0)).toFile())).isNotNull();
    }

    @Test
    void writesThroughASymbolicLink() throws IOException {
        Path file = Files.createFile(directory.resolve("of-today.png"));
        Files.createSymbolicLink(directory.resolve("latest.png"), file);

        assertThat(plot("latest.png", run(100))).isSymbolicLink();
        assertThat(ImageIO.read(file.toFile())).isNotNull();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "{}", "[1]", "WORKLOAD put"})
    void rejectsAFileThatIsNoReport(String text) throws IOException {
        Path report = Files.writeString(directory.resolve("report.json"), text);

        assertThatIOException()
                .isThrownBy(() -> BenchPlot.write(report, directory.resolve("plot.png")))
                .withMessageContaining("is not a report");
    }

    private Path plot(String name, LoadResult... runs) throws IOException {
        Path report = directory.resolve("report.json");
        DataSet data = new DataSet(1_000, 16, 128, 1);
        JsonReport.write(
                new Report(Instant.EPOCH, "flaredb", 1, Machine.here(), data, List.of(runs)),
                report);
        BenchPlot.write(report, directory.resolve(name));
        return directory.resolve(name);
    }

    private static LoadResult run(long operations) {
        Duration second = Duration.ofSeconds(1);
        Duration milli = Duration.ofMillis(1);
        List<Point> curve =
                operations == 0 ? List.of() : List.of(new Point(0, milli), new Point(100, second));
        return new LoadResult(
                new LoadOptions(Workload.PUT, 4, 0, new WarmUp(second, second), second),
                second,
                true,
                operations,
                0,
                0,
                0,
                0,
                null,
                second,
                CpuTime.UNKNOWN,
                new Latencies(milli, milli, milli, milli, second, curve),
                operations == 0
                        ? List.of()
                        : List.of(new Window(second, second, operations, milli)));
    }
}
