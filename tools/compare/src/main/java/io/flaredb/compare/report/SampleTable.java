package io.flaredb.compare.report;

import io.flaredb.compare.load.Scenario;
import io.flaredb.compare.load.ScenarioResult;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The results of a comparison, indexed by system, scenario and round. Not thread-safe. */
public final class SampleTable {
    private final Map<String, Map<Scenario, Map<Integer, ScenarioResult>>> bySystem =
            new LinkedHashMap<>();

    /** Adds a result, replacing any earlier one for the same system, scenario and round. */
    public void add(String system, int round, ScenarioResult result) {
        bySystem.computeIfAbsent(system, name -> new TreeMap<>())
                .computeIfAbsent(Scenario.parse(result.scenario()), scenario -> new TreeMap<>())
                .put(round, result);
    }

    /** Returns the systems that have at least one result. */
    public List<String> systems() {
        return List.copyOf(bySystem.keySet());
    }

    /** Returns the scenarios that have at least one result, ordered by workload and concurrency. */
    public List<Scenario> scenarios() {
        return bySystem.values().stream()
                .flatMap(scenarios -> scenarios.keySet().stream())
                .distinct()
                .sorted()
                .toList();
    }

    /** Returns the results by round; the map is empty if there are none. */
    public Map<Integer, ScenarioResult> rounds(String system, Scenario scenario) {
        return bySystem.getOrDefault(system, Map.of()).getOrDefault(scenario, Map.of());
    }

    /** Summarizes one metric over all rounds, or returns empty if no round has it. */
    public Optional<SummaryStats> stats(
            String system, Scenario scenario, Function<ScenarioResult, @Nullable Double> metric) {
        List<Double> values = new ArrayList<>();
        for (ScenarioResult result : rounds(system, scenario).values()) {
            Double value = metric.apply(result);
            if (value != null) {
                values.add(value);
            }
        }
        return values.isEmpty() ? Optional.empty() : Optional.of(SummaryStats.of(values));
    }

    /**
     * Summarizes the throughput of {@code system} divided by that of {@code other}. The ratio is
     * computed per round, so that a temporary slowdown of the machine affects both sides. Returns
     * empty if there is no common round in which {@code other} completed an operation.
     */
    public Optional<SummaryStats> ratio(String system, String other, Scenario scenario) {
        List<Double> ratios = new ArrayList<>();
        Map<Integer, ScenarioResult> others = rounds(other, scenario);
        rounds(system, scenario)
                .forEach((round, result) -> {
                    ScenarioResult reference = others.get(round);
                    if (reference != null && reference.perSecond() > 0) {
                        ratios.add(result.perSecond() / reference.perSecond());
                    }
                });
        return ratios.isEmpty() ? Optional.empty() : Optional.of(SummaryStats.of(ratios));
    }
}
