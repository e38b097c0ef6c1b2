package io.flaredb.compare.load;

import io.flaredb.bench.WarmUp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;

/**
 * The command-line arguments of a client process.
 *
 * @param addresses the servers, as {@code host:port}
 * @param scenarios the scenarios, in execution order
 * @param duration the measurement time per scenario
 * @param warmUp the bounds of the initial warm-up, which runs until JIT compilation subsides
 * @param settling the unmeasured run time before each scenario
 * @param cold the measurement time of a cold scenario
 * @param valueBytes the size of each value
 * @param keys the number of keys
 * @param seed the seed for key choices and values
 */
public record LoadArguments(
        List<String> addresses,
        List<Scenario> scenarios,
        Duration duration,
        WarmUp warmUp,
        Duration settling,
        Duration cold,
        int valueBytes,
        int keys,
        long seed) {
    private static final int LENGTH = 10;

    public LoadArguments {
        addresses = List.copyOf(addresses);
        scenarios = List.copyOf(scenarios);
        if (addresses.isEmpty() || scenarios.isEmpty()) {
            throw new IllegalArgumentException(
                    "at least one address and one scenario are required");
        }
    }

    List<Scenario> scenariosUnder(Scenario.Condition condition) {
        return scenarios.stream().filter(each -> each.condition() == condition).toList();
    }

    /**
     * Returns the arguments for a cold scenario. It has few keys, because a long preload would warm
     * the servers.
     */
    LoadArguments forColdCluster(String coldAddresses, Scenario scenario) {
        return new LoadArguments(
                split(coldAddresses),
                List.of(scenario),
                duration,
                warmUp,
                settling,
                cold,
                valueBytes,
                scenario.inFlight(),
                seed);
    }

    /** Returns these values as command-line arguments. */
    public List<String> toArguments() {
        return List.of(
                String.join(",", addresses),
                scenarios.stream().map(Scenario::toString).collect(Collectors.joining(",")),
                Long.toString(duration.toMillis()),
                Long.toString(warmUp.atLeast().toMillis()),
                Long.toString(warmUp.atMost().toMillis()),
                Long.toString(settling.toMillis()),
                Long.toString(cold.toMillis()),
                Integer.toString(valueBytes),
                Integer.toString(keys),
                Long.toString(seed));
    }

    /** Parses the output of {@link #toArguments()}. */
    public static LoadArguments parse(List<String> arguments) {
        if (arguments.size() != LENGTH) {
            throw new IllegalArgumentException(
                    "expected addresses, scenarios, duration, minimum and maximum"
                            + " warm-up, settling time, cold duration, value size, key count"
                            + " and seed; got "
                            + arguments);
        }
        return new LoadArguments(
                split(arguments.get(0)),
                split(arguments.get(1)).stream().map(Scenario::parse).toList(),
                millis(arguments.get(2)),
                new WarmUp(millis(arguments.get(3)), millis(arguments.get(4))),
                millis(arguments.get(5)),
                millis(arguments.get(6)),
                Integer.parseInt(arguments.get(7)),
                Integer.parseInt(arguments.get(8)),
                Long.parseLong(arguments.get(9)));
    }

    private static Duration millis(String text) {
        return Duration.ofMillis(Long.parseLong(text));
    }

    private static List<String> split(String text) {
        return new ArrayList<>(Arrays.asList(text.split(",", -1)));
    }
}
