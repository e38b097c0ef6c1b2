package io.flaredb.it.torture;

import io.flaredb.it.torture.nemesis.FaultType;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;

/**
 * The options of a torture run.
 *
 * @param seed determines the faults and each thread's operations, but not their interleaving
 * @param duration length of the workload, excluding start, final recovery and checks
 * @param servers the number of replicas per region, 3 to 5; the cluster has one more node
 * @param regions 1 to 9
 * @param clients 1 to 16, each with its own connections
 * @param rate maximum operations per second of all clients together
 * @param readMode the servers' read mode
 * @param tls whether all connections use TLS, and all clients authenticate
 * @param report directory for the report; created if it does not exist
 */
public record TortureOptions(
        long seed,
        Duration duration,
        Set<FaultType> faults,
        int servers,
        int regions,
        int clients,
        int rate,
        String readMode,
        boolean tls,
        Path report) {
    /** Short enough that slow watchers resync. */
    public static final Duration WATCH_HISTORY_AGE = Duration.ofSeconds(10);

    /** The history stays in a 1 GiB heap, at about 300 bytes per call. */
    private static final long MAX_OPERATIONS = 2_500_000;

    private static final List<String> READS = List.of("read-index", "lease");

    public TortureOptions {
        check("servers", servers, 3, 5);
        check("regions", regions, 1, 9);
        check("clients", clients, 1, 16);
        check("rate", rate, 10, 20_000);
        check("minutes", duration.toMinutes(), 1, MAX_OPERATIONS / 60 / rate);
        if (!READS.contains(readMode)) {
            throw new IllegalArgumentException(
                    "read mode is %s; it must be one of %s".formatted(readMode, READS));
        }
        if (faults.contains(FaultType.ROTATE) && !tls) {
            throw new IllegalArgumentException("rotate needs --tls");
        }
        faults = Set.copyOf(faults);
    }

    /** Returns whether the run includes faults that make a store reject writes. */
    public boolean disksFail() {
        return faults.contains(FaultType.DISK_FULL)
                || faults.contains(FaultType.IO_ERROR)
                || faults.contains(FaultType.FLIP);
    }

    private static void check(String name, long value, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "%s is %d; it must be between %d and %d".formatted(name, value, min, max));
        }
    }

    /**
     * Parses {@code --name value} pairs and {@code --tls}.
     *
     * @throws IllegalArgumentException if an option is unknown or invalid
     */
    static TortureOptions parse(List<String> commandLine) {
        List<String> arguments = new ArrayList<>(commandLine);
        boolean tls = arguments.removeIf("--tls"::equals);
        Map<String, String> values = new HashMap<>();
        for (int i = 0; i < arguments.size(); i += 2) {
            if (!arguments.get(i).startsWith("--") || i + 1 == arguments.size()) {
                throw new IllegalArgumentException(
                        "expected an option followed by its value, got: " + arguments.get(i));
            }
            values.put(arguments.get(i).substring(2), arguments.get(i + 1));
        }
        long seed = number(values, "seed", Long.toString(System.nanoTime()));
        String faultNames = values.getOrDefault("faults", "all");
        Set<FaultType> faults = FaultType.parse(faultNames);
        if (faultNames.equals("all") && !tls) {
            faults.remove(FaultType.ROTATE);
        }
        TortureOptions options =
                new TortureOptions(
                        seed,
                        Duration.ofMinutes(intValue(values, "minutes", "6")),
                        faults,
                        intValue(values, "servers", "3"),
                        intValue(values, "regions", "4"),
                        intValue(values, "clients", "4"),
                        intValue(values, "rate", "400"),
                        values.getOrDefault(
                                "read-mode",
                                READS.get(new SplittableRandom(seed).nextInt(READS.size()))),
                        tls,
                        Path.of(values.getOrDefault("report", "torture-report")).toAbsolutePath());
        values.keySet()
                .removeAll(
                        Set.of(
                                "seed",
                                "minutes",
                                "faults",
                                "servers",
                                "regions",
                                "clients",
                                "rate",
                                "read-mode",
                                "report"));
        if (!values.isEmpty()) {
            throw new IllegalArgumentException("unknown options " + values.keySet());
        }
        return options;
    }

    private static int intValue(Map<String, String> values, String name, String defaultValue) {
        long number = number(values, name, defaultValue);
        check(name, number, 0, Integer.MAX_VALUE);
        return (int) number;
    }

    private static long number(Map<String, String> values, String name, String defaultValue) {
        String text = values.getOrDefault(name, defaultValue);
        try {
            return Long.parseLong(text);
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("--" + name + " must be a number, got: " + text, e);
        }
    }
}
