package io.flaredb.compare.load;

import io.flaredb.bench.Workload;
import java.util.Locale;

/**
 * A workload at one concurrency level.
 *
 * @param inFlight the number of concurrent operations
 */
public record Scenario(Workload workload, int inFlight) implements Comparable<Scenario> {
    private static final int WATCH_LATENCY_RATE = 1_000;

    public Scenario {
        if (inFlight < 1) {
            throw new IllegalArgumentException(
                    "in-flight is " + inFlight + "; it must be at least 1");
        }
    }

    /** Parses the output of {@link #toString()}, for example {@code put:64}. */
    public static Scenario parse(String text) {
        int colon = text.indexOf(':');
        if (colon < 0) {
            throw new IllegalArgumentException(
                    "scenario must have the form workload:in-flight, but is " + text);
        }
        return new Scenario(
                parseWorkload(text.substring(0, colon)),
                Integer.parseInt(text.substring(colon + 1)));
    }

    /** Parses the output of {@link #workloadName()}. */
    public static Workload parseWorkload(String name) {
        return Workload.valueOf(name.toUpperCase(Locale.ROOT).replace('-', '_'));
    }

    /** Returns the workload's name on the command line and in reports. */
    public String workloadName() {
        return workload.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Returns the fixed rate of operations per second, or 0 for a closed loop. */
    int perSecond() {
        return workload == Workload.WATCH_LATENCY ? WATCH_LATENCY_RATE : 0;
    }

    @Override
    public int compareTo(Scenario other) {
        int byWorkload = workload.compareTo(other.workload);
        return byWorkload != 0 ? byWorkload : Integer.compare(inFlight, other.inFlight);
    }

    @Override
    public String toString() {
        return workloadName() + ":" + inFlight;
    }
}
