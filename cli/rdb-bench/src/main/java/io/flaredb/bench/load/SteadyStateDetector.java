package io.flaredb.bench.load;

import java.util.ArrayDeque;

/**
 * Detects steady throughput: the mean of the latest span of windows differs by less than 5% from
 * the mean of the preceding span. Single windows are not compared, because one compaction or slow
 * fsync changes a window by more than that even in steady state.
 */
final class SteadyStateDetector {
    private static final double MAX_CHANGE = 0.05;

    private final int span;
    private final ArrayDeque<Double> last = new ArrayDeque<>();

    /**
     * Creates a detector.
     *
     * @param span the number of windows in each span, at least 1
     */
    SteadyStateDetector(int span) {
        this.span = span;
    }

    void add(double perSecond) {
        last.addLast(perSecond);
        if (last.size() > 2 * span) {
            last.removeFirst();
        }
    }

    boolean isSteady() {
        if (last.size() < 2 * span) {
            return false;
        }
        double before = last.stream().limit(span).mapToDouble(each -> each).sum();
        double after = last.stream().skip(span).mapToDouble(each -> each).sum();
        return before > 0 && Math.abs(after - before) / before < MAX_CHANGE;
    }
}
