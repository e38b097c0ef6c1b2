package io.flaredb.kv.simulation;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/** Records the events of one run and counts its rare states. */
final class SimulationTrace {
    private static final int TAIL_LINES = 60;

    private final List<String> lines = new ArrayList<>();
    private final Map<RareState, Integer> counts = new EnumMap<>(RareState.class);

    void add(String line) {
        lines.add(line);
    }

    void countIf(boolean reached, RareState state) {
        if (reached) {
            counts.merge(state, 1, Integer::sum);
            add("  reached " + state);
        }
    }

    List<String> lines() {
        return lines;
    }

    Map<RareState, Integer> counts() {
        return counts;
    }

    String tail() {
        return String.join(
                "\n", lines.subList(Math.max(0, lines.size() - TAIL_LINES), lines.size()));
    }
}
