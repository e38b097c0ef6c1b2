package io.flaredb.it.cluster;

import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.load.LoadReport;
import java.awt.Color;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.IntToDoubleFunction;
import java.util.stream.IntStream;
import org.knowm.xchart.AnnotationLine;
import org.knowm.xchart.AnnotationText;
import org.knowm.xchart.BitmapEncoder;
import org.knowm.xchart.BitmapEncoder.BitmapFormat;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYChartBuilder;
import org.knowm.xchart.style.Styler.LegendPosition;
import org.knowm.xchart.style.markers.SeriesMarkers;

/**
 * Samples throughput, region count and bytes per store every second, and plots them when it is
 * closed.
 */
final class ScaleOutPlot implements AutoCloseable {
    private record Sample(double seconds, long writes, int regions, Map<Long, Long> storeBytes) {}

    private final Path file;
    private final long startNanos = System.nanoTime();
    private final List<Sample> samples = new CopyOnWriteArrayList<>();
    private final Map<String, Double> marks = new HashMap<>();
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final Future<?> sampling;

    ScaleOutPlot(Cluster cluster, LoadReport load, Path file) {
        this.file = file;
        this.sampling =
                timer.scheduleWithFixedDelay(
                        () -> {
                            List<RegionInfo> regions = cluster.regions();
                            Sample sample =
                                    new Sample(
                                            seconds(),
                                            load.acknowledgedWrites(),
                                            regions.size(),
                                            bytesPerStore(regions));
                            samples.add(sample);
                            System.out.println(sample);
                        },
                        0,
                        1,
                        TimeUnit.SECONDS);
    }

    /** Returns the total size of each store's replicas, by store ID. */
    static Map<Long, Long> bytesPerStore(List<RegionInfo> regions) {
        Map<Long, Long> bytes = new TreeMap<>();
        for (RegionInfo region : regions) {
            region.peerStoreIds()
                    .forEach(store -> bytes.merge(store, region.approximateSizeBytes(), Long::sum));
        }
        return bytes;
    }

    /** Labels the phase that starts now. */
    void mark(String phase) {
        marks.put(phase, seconds());
    }

    private double seconds() {
        return (System.nanoTime() - startNanos) / 1e9;
    }

    @Override
    public void close() throws IOException {
        timer.close();
        if (sampling.state() == Future.State.FAILED) {
            throw new AssertionError("cannot list the regions", sampling.exceptionNow());
        }
        XYChart throughput = chart("writes per second");
        addSeries(
                throughput,
                "writes",
                i ->
                        (samples.get(i).writes() - samples.get(i - 1).writes())
                                / (samples.get(i).seconds() - samples.get(i - 1).seconds()));
        XYChart regions = chart("regions");
        addSeries(regions, "regions", i -> samples.get(i).regions());
        double labelOffset = seconds() / 22;
        marks.forEach((phase, start) ->
                regions.addAnnotation(new AnnotationText(phase, start + labelOffset, 10, false)));
        XYChart bytes = chart("MiB per store");
        samples.stream()
                .flatMap(sample -> sample.storeBytes().keySet().stream())
                .distinct()
                .forEach(store ->
                        addSeries(
                                bytes,
                                "store " + store,
                                i ->
                                        samples.get(i).storeBytes().getOrDefault(store, 0L)
                                                / 1_048_576.0));
        bytes.setXAxisTitle("seconds");
        bytes.getStyler().setLegendVisible(true).setLegendPosition(LegendPosition.InsideNE);
        BitmapEncoder.saveBitmap(
                List.of(throughput, regions, bytes), 3, 1, file.toString(), BitmapFormat.PNG);
    }

    private XYChart chart(String title) {
        XYChart chart = new XYChartBuilder().width(1_000).height(230).yAxisTitle(title).build();
        chart.getStyler().setChartBackgroundColor(Color.WHITE).setLegendVisible(false);
        chart.getStyler().setXAxisMin(0.0).setYAxisMin(0.0);
        chart.getStyler().setYAxisLeftWidthHint(70); // aligns the time axes
        marks.values()
                .forEach(start -> chart.addAnnotation(new AnnotationLine(start, true, false)));
        return chart;
    }

    private void addSeries(XYChart chart, String name, IntToDoubleFunction valueOfSample) {
        chart.addSeries(
                        name,
                        samples.stream().skip(1).mapToDouble(Sample::seconds).toArray(),
                        IntStream.range(1, samples.size()).mapToDouble(valueOfSample).toArray())
                .setMarker(SeriesMarkers.NONE);
    }
}
