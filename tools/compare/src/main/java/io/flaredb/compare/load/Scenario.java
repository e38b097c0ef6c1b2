package io.flaredb.compare.load;

import io.flaredb.bench.Workload;
import java.time.Duration;
import java.util.Comparator;
import java.util.Locale;

/**
 * A workload at one concurrency level.
 *
 * @param inFlight the number of concurrent operations of all clients together
 * @param clients the number of clients, each with its own connection
 */
public record Scenario(Workload workload, int inFlight, int clients, Condition condition)
        implements Comparable<Scenario> {
    /** The deadline of an operation under overload. */
    public static final Duration DEADLINE = Duration.ofSeconds(5);

    private static final int WATCH_LATENCY_RATE = 1_000;

    /** The state of the servers during a scenario. */
    public enum Condition {
        /** The servers have been warmed up. */
        WARM,
        /** The servers are warm, and an operation fails unless it meets the deadline. */
        OVERLOAD,
        /** The servers have just started. */
        COLD
    }

    /** Creates a scenario for warm servers. */
    public Scenario(Workload workload, int inFlight, int clients) {
        this(workload, inFlight, clients, Condition.WARM);
    }

    public Scenario {
        if (inFlight < 1) {
            throw new IllegalArgumentException(
                    "in-flight is " + inFlight + "; it must be at least 1");
        }
        if (clients < 1 || clients > inFlight) {
            throw new IllegalArgumentException(
                    "client count is %d; it must be between 1 and %d".formatted(clients, inFlight));
        }
    }

    /**
     * Parses the output of {@link #toString()}, for example {@code put:64} or, with 8 clients,
     * {@code put:64:8} and {@code put:64:8@cold}.
     */
    public static Scenario parse(String text) {
        String[] sections = text.split("@", 2);
        String[] parts = sections[0].split(":", -1);
        if (parts.length < 2 || parts.length > 3) {
            throw new IllegalArgumentException(
                    "scenario must have the form workload:in-flight[:clients], but is " + text);
        }
        return new Scenario(
                parseWorkload(parts[0]),
                Integer.parseInt(parts[1]),
                parts.length == 2 ? 1 : Integer.parseInt(parts[2]),
                sections.length == 1
                        ? Condition.WARM
                        : Condition.valueOf(sections[1].toUpperCase(Locale.ROOT)));
    }

    /** Parses the output of {@link #workloadName()}. */
    public static Workload parseWorkload(String name) {
        return Workload.valueOf(name.toUpperCase(Locale.ROOT).replace('-', '_'));
    }

    /** Returns the workload's name on the command line and in reports. */
    public String workloadName() {
        return workload.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Returns the separator and the condition's name, or an empty string for warm servers. */
    public String conditionSuffix(String separator) {
        return condition == Condition.WARM
                ? ""
                : separator + condition.name().toLowerCase(Locale.ROOT);
    }

    /** Returns whether a client has several operations in flight. */
    boolean isPipelined() {
        return inFlight > clients;
    }

    /** Returns the fixed rate of operations per second, or 0 for a closed loop. */
    int perSecond() {
        return workload == Workload.WATCH_LATENCY ? WATCH_LATENCY_RATE : 0;
    }

    @Override
    public int compareTo(Scenario other) {
        return Comparator.comparing(Scenario::condition)
                .thenComparing(Scenario::workload)
                .thenComparingInt(Scenario::clients)
                .thenComparingInt(Scenario::inFlight)
                .compare(this, other);
    }

    @Override
    public String toString() {
        return workloadName()
                + ":"
                + inFlight
                + (clients == 1 ? "" : ":" + clients)
                + conditionSuffix("@");
    }
}
