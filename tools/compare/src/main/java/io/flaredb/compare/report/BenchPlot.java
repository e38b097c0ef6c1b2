package io.flaredb.compare.report;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import io.flaredb.bench.report.JsonReport;
import java.awt.Color;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.DecimalFormat;
import java.text.DecimalFormatSymbols;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import javax.imageio.ImageIO;
import org.jspecify.annotations.Nullable;
import org.knowm.xchart.BitmapEncoder;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYChartBuilder;
import org.knowm.xchart.XYSeries;
import org.knowm.xchart.style.markers.SeriesMarkers;

/**
 * Plots the report of {@code flaredb bench run --json} as two charts: throughput over time and
 * latency by percentile. The entry point of {@code scripts/bench-plot.sh}.
 */
public final class BenchPlot {
    private static final int WIDTH = 1_400;
    private static final int MIN_CHART_HEIGHT = 400;
    private static final int LEGEND_ENTRY_HEIGHT = 30;

    /** The percentile axis ends at p99.9999, where the maximum latency is plotted. */
    private static final double MAX_NINES = 6;

    private record ReportJson(String schema, List<Run> results, List<Load> summary) {}

    private record Load(String workload, int inFlight, Throughput perSecond, Latency latencyUs) {
        boolean hasMedian(Run run) {
            return run.workload().equals(workload)
                    && run.inFlight() == inFlight
                    && run.perSecond() == perSecond.median()
                    && run.latencyUs().equals(latencyUs);
        }
    }

    private record Throughput(double median) {}

    private record Latency(double p50, double p99) {}

    private record Window(double endSeconds, double perSecond) {}

    /** Each of the {@code percentiles} is a pair of a percentile and its microseconds. */
    private record Run(
            String workload,
            int inFlight,
            @Nullable Integer rate,
            double perSecond,
            Latency latencyUs,
            List<List<Double>> percentiles,
            List<Window> windows) {}

    private BenchPlot() {}

    /** Takes the report and the PNG file to write. */
    public static void main(String[] arguments) {
        try {
            write(Path.of(arguments[0]), Path.of(arguments[1]));
        } catch (IOException e) {
            System.err.println("bench-plot: " + e);
            System.exit(1);
        }
    }

    /** Returns the median run of each load. */
    private static List<Run> read(Path report) throws IOException {
        ReportJson json;
        try {
            json =
                    new GsonBuilder()
                            .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
                            .create()
                            .fromJson(Files.readString(report), ReportJson.class);
        } catch (JsonParseException _) {
            json = null;
        }
        if (json == null || !JsonReport.SCHEMA.equals(json.schema())) {
            throw new IOException(report + " is not a report of flaredb bench run --json");
        }
        List<Run> runs = json.results();
        return json.summary().stream()
                .flatMap(load -> runs.stream().filter(load::hasMedian).limit(1))
                .toList();
    }

    static void write(Path report, Path file) throws IOException {
        Fonts.require();
        ImageIO.setUseCache(false); // Encoding must not depend on a writable temporary directory.
        List<Run> results = read(report);
        int height = Math.max(MIN_CHART_HEIGHT, LEGEND_ENTRY_HEIGHT * results.size());
        XYChart throughput = chart("Throughput", "seconds", "operations per second", height);
        XYChart latency = chart("Latency", "percentile", "microseconds", height);
        latency.getStyler()
                .setXAxisMax(MAX_NINES)
                .setXAxisTickMarkSpacingHint(WIDTH / 10)
                .setXAxisTickLabelsFormattingFunction(BenchPlot::percentileLabel);
        for (int i = 0; i < results.size(); i++) {
            Run result = results.get(i);
            String label = (i + 1) + ". " + label(result); // Series names must be unique.
            Color color = Color.getHSBColor(i / (float) results.size(), 0.9f, 0.75f);
            List<Window> windows = result.windows();
            addLine(
                    throughput,
                    label,
                    color,
                    windows.stream().map(Window::endSeconds).toList(),
                    windows.stream().map(Window::perSecond).toList());
            List<List<Double>> curve = result.percentiles();
            addLine(
                    latency,
                    label,
                    color,
                    curve.stream().map(point -> nines(point.getFirst())).toList(),
                    curve.stream().map(List::getLast).toList());
        }
        extendToWholeDecades(throughput);
        extendToWholeDecades(latency);
        ByteArrayOutputStream png = new ByteArrayOutputStream();
        BitmapEncoder.saveBitmap(
                List.of(throughput, latency), 2, 1, png, BitmapEncoder.BitmapFormat.PNG);
        Files.write(file, png.toByteArray()); // ImageIO would replace a symbolic link with a file.
    }

    /** The y-axis is logarithmic because workloads differ by orders of magnitude. */
    private static XYChart chart(String title, String xTitle, String yTitle, int height) {
        XYChart chart =
                new XYChartBuilder()
                        .title(title)
                        .xAxisTitle(xTitle)
                        .yAxisTitle(yTitle)
                        .width(WIDTH)
                        .height(height)
                        .build();
        chart.getStyler()
                .setYAxisLogarithmic(true)
                .setYAxisDecimalPattern("#,##0")
                .setXAxisMin(0.0)
                .setLocale(Locale.ROOT)
                .setChartBackgroundColor(Color.WHITE);
        return chart;
    }

    private static void addLine(
            XYChart chart, String label, Color color, List<Double> x, List<Double> y) {
        if (x.isEmpty()) {
            return; // XChart rejects an empty series.
        }
        List<Double> positive = y.stream().map(value -> Math.max(1, value)).toList(); // log scale
        chart.addSeries(label, x, positive)
                .setMarker(x.size() == 1 ? SeriesMarkers.CIRCLE : SeriesMarkers.NONE)
                .setMarkerColor(color)
                .setLineColor(color);
    }

    /** XChart labels only powers of ten, so a narrower y-axis could have no labels at all. */
    private static void extendToWholeDecades(XYChart chart) {
        Collection<XYSeries> series = chart.getSeriesCollection();
        double min = series.stream().mapToDouble(XYSeries::getYMin).min().orElse(1);
        double max = series.stream().mapToDouble(XYSeries::getYMax).max().orElse(1);
        chart.getStyler()
                .setYAxisMin(Math.pow(10, Math.floor(Math.log10(min))))
                .setYAxisMax(Math.pow(10, Math.floor(Math.log10(max)) + 1));
    }

    /** Maps a percentile to its number of nines: p90 to 1, p99 to 2, and so on. */
    private static double nines(double percentile) {
        return Math.min(MAX_NINES, -Math.log10(1 - percentile / 100));
    }

    private static String percentileLabel(double nines) {
        DecimalFormat format =
                new DecimalFormat("p0.####", DecimalFormatSymbols.getInstance(Locale.ROOT));
        return format.format(100 * (1 - Math.pow(10, -nines)));
    }

    private static String label(Run result) {
        String rate = result.rate() == null ? "" : ", at " + result.rate() + "/s";
        return String.format(
                Locale.ROOT,
                "%s, %d in flight%s: %.0f/s, p50 %.2f ms, p99 %.2f ms",
                result.workload(),
                result.inFlight(),
                rate,
                result.perSecond(),
                result.latencyUs().p50() / 1e3,
                result.latencyUs().p99() / 1e3);
    }
}
