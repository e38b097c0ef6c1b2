package io.flaredb.compare.report;

import io.flaredb.compare.load.Scenario;
import io.flaredb.compare.load.ScenarioResult;
import java.awt.Color;
import java.awt.Font;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.knowm.xchart.AnnotationText;
import org.knowm.xchart.BitmapEncoder;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYSeries;
import org.knowm.xchart.style.XYStyler;
import org.knowm.xchart.style.lines.SeriesLines;
import org.knowm.xchart.style.markers.SeriesMarkers;

/**
 * Plots the median throughput of each system as bars, with one panel per combination of client
 * count and concurrency. The image is meant to be shown at half its size.
 */
public final class ThroughputChart {
    static final int WIDTH = 1_700;
    private static final int PANEL_HEIGHT = 400;
    static final Font FONT = new Font(Font.SANS_SERIF, Font.PLAIN, 26);

    /** The height of a line of text, relative to the highest bar. */
    private static final double LINE = 0.18;

    private static final double HALF_BAR_WIDTH = 0.45;

    /** The Okabe-Ito palette, which color-blind readers can distinguish. */
    private static final List<Integer> COLORS =
            List.of(0xD55E00, 0xE69F00, 0x0072B2, 0x009E73, 0x999999, 0x56B4E9, 0xCC79A7, 0x000000);

    private static final Map<String, String> LABELS =
            Map.of(
                    "flaredb",
                    "FlareDB",
                    "flaredb-etcd",
                    "FlareDB (etcd API)",
                    "zookeeper",
                    "ZooKeeper",
                    "redis",
                    "Redis",
                    "redis-merged",
                    "Redis (merged)",
                    "rheakv",
                    "RheaKV",
                    "cas",
                    "CAS");

    private ThroughputChart() {}

    /**
     * Writes the chart to a PNG file, unless there are no results.
     *
     * @throws IOException if the JVM has no fonts or the file cannot be written
     */
    public static void write(SampleTable samples, int nodes, Path file) throws IOException {
        Map<String, List<Scenario>> panels = new LinkedHashMap<>();
        for (Scenario scenario : samples.scenarios()) {
            if (scenario.condition() != Scenario.Condition.OVERLOAD) {
                panels.computeIfAbsent(title(nodes, scenario), _ -> new ArrayList<>())
                        .add(scenario);
            }
        }
        if (panels.isEmpty()) {
            return;
        }
        Fonts.require();
        List<XYChart> charts = new ArrayList<>();
        // The highest load comes first.
        panels.forEach((title, scenarios) -> charts.addFirst(panel(samples, title, scenarios)));
        try (OutputStream out = Files.newOutputStream(file)) {
            BitmapEncoder.saveBitmap(
                    List.copyOf(charts), charts.size(), 1, out, BitmapEncoder.BitmapFormat.PNG);
        }
    }

    static String topology(int nodes, int clients) {
        return (nodes == 1 ? "1 node, " : nodes + " nodes, ")
                + (clients == 1 ? "1 client" : clients + " clients");
    }

    private static String title(int nodes, Scenario scenario) {
        String load =
                scenario.clients() > 1 && scenario.inFlight() == scenario.clients()
                        ? "1 in flight each"
                        : scenario.inFlight() + " in flight";
        return topology(nodes, scenario.clients()) + ", " + load + " (operations per second)";
    }

    /** Draws the bars as polygons, because XChart's bar chart cannot put labels above them. */
    private static XYChart panel(SampleTable samples, String title, List<Scenario> scenarios) {
        XYChart chart = new XYChart(WIDTH, PANEL_HEIGHT);
        chart.setTitle(title);
        List<String> systems = samples.systems();
        int groupWidth = systems.size() + 1;
        double highest = highest(samples, scenarios);
        style(chart.getStyler(), groupWidth * scenarios.size());
        for (int i = 0; i < systems.size(); i++) {
            List<Double> x = new ArrayList<>();
            List<Double> y = new ArrayList<>();
            for (int group = 0; group < scenarios.size(); group++) {
                Optional<Double> perSecond = median(samples, systems.get(i), scenarios.get(group));
                double height = perSecond.orElse(0.0) / highest;
                int center = group * groupWidth + i + 1;
                double left = center - HALF_BAR_WIDTH;
                double right = center + HALF_BAR_WIDTH;
                x.addAll(List.of(left, left, right, right));
                y.addAll(List.of(0.0, height, height, 0.0));
                String text = perSecond.map(ThroughputChart::thousands).orElse("-");
                chart.addAnnotation(new AnnotationText(text, center, height + LINE / 2, false));
            }
            chart.addSeries(label(systems.get(i)), x, y)
                    .setMarker(SeriesMarkers.NONE)
                    .setLineColor(Color.WHITE)
                    .setLineStyle(SeriesLines.NONE)
                    .setFillColor(color(i));
        }
        for (int group = 0; group < scenarios.size(); group++) {
            Scenario scenario = scenarios.get(group);
            String name = label(scenario.workloadName()) + scenario.conditionSuffix(", ");
            chart.addAnnotation(
                    new AnnotationText(name, (group + 0.5) * groupWidth, -LINE / 2, false));
        }
        return chart;
    }

    private static double highest(SampleTable samples, List<Scenario> scenarios) {
        double highest = 1;
        for (String system : samples.systems()) {
            for (Scenario scenario : scenarios) {
                highest = Math.max(highest, median(samples, system, scenario).orElse(0.0));
            }
        }
        return highest;
    }

    static Optional<Double> median(SampleTable samples, String system, Scenario scenario) {
        return samples.stats(system, scenario, ScenarioResult::perSecond).map(SummaryStats::median);
    }

    private static String thousands(double perSecond) {
        if (perSecond < 1_000) {
            return Long.toString(Math.round(perSecond));
        }
        return String.format(
                Locale.ROOT, perSecond < 10_000 ? "%.1fk" : "%.0fk", perSecond / 1_000);
    }

    static Color color(int system) {
        return new Color(COLORS.get(system % COLORS.size()));
    }

    static String label(String name) {
        return LABELS.getOrDefault(name, name);
    }

    private static void style(XYStyler styler, double width) {
        styler.setDefaultSeriesRenderStyle(XYSeries.XYSeriesRenderStyle.PolygonArea);
        styler.setXAxisMin(0.0)
                .setXAxisMax(width)
                .setYAxisMin(-LINE)
                .setYAxisMax(1 + LINE)
                .setAxisTicksVisible(false)
                .setPlotGridLinesVisible(false)
                .setPlotTicksMarksVisible(false);
        styler.setAnnotationTextFont(FONT)
                .setPlotContentSize(1)
                .setChartTitleFont(FONT.deriveFont(Font.BOLD, 30))
                .setChartBackgroundColor(Color.WHITE)
                .setChartPadding(20)
                .setPlotBorderVisible(false)
                .setLegendFont(FONT)
                .setLegendBorderColor(Color.WHITE);
    }
}
