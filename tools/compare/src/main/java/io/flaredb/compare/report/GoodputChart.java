package io.flaredb.compare.report;

import io.flaredb.compare.load.Scenario;
import java.awt.BasicStroke;
import java.awt.Color;
import java.awt.Font;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.knowm.xchart.CategoryChart;
import org.knowm.xchart.CategorySeries;
import org.knowm.xchart.ChartEncoder;
import org.knowm.xchart.style.CategoryStyler;

/**
 * Plots the median goodput of each system against the offered load, in the style of {@link
 * ThroughputChart}.
 */
public final class GoodputChart {
    private static final int HEIGHT = 800;

    private GoodputChart() {}

    /**
     * Writes the chart to a PNG file, unless overload was not measured.
     *
     * @throws IOException if the JVM has no fonts or the file cannot be written
     */
    public static void write(SampleTable samples, int nodes, Path file) throws IOException {
        List<Scenario> scenarios =
                samples.scenarios().stream()
                        .filter(each -> each.condition() == Scenario.Condition.OVERLOAD)
                        .toList();
        if (scenarios.isEmpty()) {
            return;
        }
        Fonts.require();
        CategoryChart chart = new CategoryChart(ThroughputChart.WIDTH, HEIGHT);
        chart.setTitle(
                "Goodput: " + ThroughputChart.topology(nodes, scenarios.getFirst().clients()));
        chart.setXAxisTitle("Offered load (puts in flight)");
        chart.setYAxisTitle(
                "Puts per second that succeed within " + Scenario.DEADLINE.toSeconds() + " s");
        style(chart.getStyler());
        List<String> levels =
                scenarios.stream()
                        .map(each -> String.format(Locale.ROOT, "%,d", each.inFlight()))
                        .toList();
        for (int i = 0; i < samples.systems().size(); i++) {
            String system = samples.systems().get(i);
            List<@Nullable Double> rates = new ArrayList<>();
            for (Scenario scenario : scenarios) {
                rates.add(ThroughputChart.median(samples, system, scenario).orElse(null));
            }
            chart.addSeries(ThroughputChart.label(system), levels, rates)
                    .setMarkerColor(ThroughputChart.color(i))
                    .setLineColor(ThroughputChart.color(i))
                    .setLineStyle(new BasicStroke(4));
        }
        try (OutputStream out = Files.newOutputStream(file)) {
            ChartEncoder.saveChart(chart, out, "png");
        }
    }

    private static void style(CategoryStyler styler) {
        Font font = ThroughputChart.FONT;
        styler.setDefaultSeriesRenderStyle(CategorySeries.CategorySeriesRenderStyle.Line)
                .setOverlapped(true);
        styler.setYAxisMin(0.0)
                .setYAxisDecimalPattern("#,##0")
                .setAxisTitleFont(font)
                .setAxisTickLabelsFont(font)
                .setYAxisTickMarkSpacingHint(100)
                .setLocale(Locale.ROOT);
        styler.setMarkerSize(16)
                .setChartTitleFont(font.deriveFont(Font.BOLD, 30))
                .setChartBackgroundColor(Color.WHITE)
                .setChartPadding(20)
                .setPlotBorderVisible(false)
                .setLegendFont(font)
                .setLegendBorderColor(Color.WHITE);
    }
}
