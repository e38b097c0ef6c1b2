package io.flaredb.it.torture;

import io.flaredb.it.torture.Timeline.Span;
import io.flaredb.it.torture.nemesis.FaultType;
import java.awt.Color;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.LongStream;
import org.knowm.xchart.ChartEncoder;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYChartBuilder;
import org.knowm.xchart.XYSeries.XYSeriesRenderStyle;
import org.knowm.xchart.style.markers.SeriesMarkers;

/** Plots acknowledged operations per second over time, with a coloured band for each fault. */
final class AvailabilityPlot {
    private AvailabilityPlot() {}

    /** Writes the plot as a PNG file. */
    static void write(Path file, long[] perSecond, List<Span> faults) throws IOException {
        XYChart chart =
                new XYChartBuilder()
                        .width(1_400)
                        .height(450)
                        .xAxisTitle("seconds")
                        .yAxisTitle("acknowledged operations per second")
                        .build();
        chart.getStyler().setChartBackgroundColor(Color.WHITE);
        double[] rates =
                perSecond.length == 0
                        ? new double[1]
                        : LongStream.of(perSecond).asDoubleStream().toArray();
        double height = LongStream.of(perSecond).max().orElse(1);
        for (FaultType type : faults.stream().map(Span::fault).distinct().sorted().toList()) {
            addBands(chart, type, faults, height);
        }
        chart.addSeries("operations", rates)
                .setMarker(SeriesMarkers.NONE)
                .setLineColor(Color.BLACK)
                .setLineWidth(1.2f);
        ChartEncoder.saveChart(chart, file.toString(), "png");
    }

    private static void addBands(XYChart chart, FaultType type, List<Span> faults, double height) {
        List<Double> seconds = new ArrayList<>();
        List<Double> heights = new ArrayList<>();
        for (Span span : faults) {
            if (span.fault() == type) {
                double from = span.fromNanos() / 1e9;
                double to = span.toNanos() / 1e9;
                seconds.addAll(List.of(from, from, to, to));
                heights.addAll(List.of(0.0, height, height, 0.0));
            }
        }
        Color color = colorOf(type);
        chart.addSeries(type.option(), seconds, heights)
                .setXYSeriesRenderStyle(XYSeriesRenderStyle.Area)
                .setMarker(SeriesMarkers.NONE)
                .setLineColor(color)
                .setFillColor(color);
    }

    /** Returns a translucent colour, so that overlapping faults stay visible. */
    private static Color colorOf(FaultType type) {
        float hue = type.ordinal() / (float) FaultType.values().length;
        Color opaque = Color.getHSBColor(hue, 0.8f, 0.9f);
        return new Color(opaque.getRed(), opaque.getGreen(), opaque.getBlue(), 110);
    }
}
