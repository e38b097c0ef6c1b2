package io.flaredb.compare.load;

import io.flaredb.bench.WarmUp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;

/**
 * What a client process is told on its command line.
 *
 * @param addresses of the servers, {@code host:port}
 * @param cells the loads, in their order
 * @param duration how long each is measured
 * @param warmUp for all together, before the first is measured: until little is compiled
 * @param settling how long each runs right before it is measured
 * @param valueBytes size of each value
 * @param keys how many there are
 * @param seed of the random picks
 */
public record LoadArguments(
        List<String> addresses,
        List<Scenario> cells,
        Duration duration,
        WarmUp warmUp,
        Duration settling,
        int valueBytes,
        int keys,
        long seed) {
    private static final int LENGTH = 9;

    public LoadArguments {
        addresses = List.copyOf(addresses);
        cells = List.copyOf(cells);
        if (addresses.isEmpty() || cells.isEmpty()) {
            throw new IllegalArgumentException("at least one address and one load");
        }
    }

    /** As a command line. */
    public List<String> toArguments() {
        return List.of(
                String.join(",", addresses),
                cells.stream().map(Scenario::toString).collect(Collectors.joining(",")),
                Long.toString(duration.toMillis()),
                Long.toString(warmUp.atLeast().toMillis()),
                Long.toString(warmUp.atMost().toMillis()),
                Long.toString(settling.toMillis()),
                Integer.toString(valueBytes),
                Integer.toString(keys),
                Long.toString(seed));
    }

    /** Reads {@link #toArguments()}. */
    public static LoadArguments parse(List<String> arguments) {
        if (arguments.size() != LENGTH) {
            throw new IllegalArgumentException(
                    "addresses, cells, duration, least and most warm-up, settling, value size,"
                            + " keys, seed; got "
                            + arguments);
        }
        return new LoadArguments(
                split(arguments.get(0)),
                split(arguments.get(1)).stream().map(Scenario::parse).toList(),
                millis(arguments.get(2)),
                new WarmUp(millis(arguments.get(3)), millis(arguments.get(4))),
                millis(arguments.get(5)),
                Integer.parseInt(arguments.get(6)),
                Integer.parseInt(arguments.get(7)),
                Long.parseLong(arguments.get(8)));
    }

    private static Duration millis(String text) {
        return Duration.ofMillis(Long.parseLong(text));
    }

    private static List<String> split(String text) {
        return new ArrayList<>(Arrays.asList(text.split(",", -1)));
    }
}
