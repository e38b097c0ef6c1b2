package io.flaredb.compare.report;

import java.util.List;

/**
 * The median and range of repeated measurements.
 *
 * @param median the middle value, or the mean of the two middle values
 */
public record SummaryStats(double median, double min, double max) {
    /** Summarizes one or more values. */
    public static SummaryStats of(List<Double> values) {
        if (values.isEmpty()) {
            throw new IllegalArgumentException("cannot summarize an empty list");
        }
        List<Double> sorted = values.stream().sorted().toList();
        int half = sorted.size() / 2;
        double median =
                sorted.size() % 2 == 1
                        ? sorted.get(half)
                        : (sorted.get(half - 1) + sorted.get(half)) / 2;
        return new SummaryStats(median, sorted.getFirst(), sorted.getLast());
    }
}
