package io.flaredb.compare.report;

import java.util.List;

/**
 * What several measurements of the same thing come to.
 *
 * @param median the middle one, or the mean of the two in the middle
 */
public record SummaryStats(double median, double min, double max) {
    /**
     * Of some values.
     *
     * @param values at least one
     */
    public static SummaryStats of(List<Double> values) {
        if (values.isEmpty()) {
            throw new IllegalArgumentException("no values");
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
