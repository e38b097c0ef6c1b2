package io.flaredb.compare.load;

import io.flaredb.bench.Workload;
import java.util.Locale;

/**
 * A workload at one concurrency level.
 *
 * @param inFlight the number of concurrent operations
 */
public record Scenario(Workload workload, int inFlight) implements Comparable<Scenario> {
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
                Workload.valueOf(text.substring(0, colon).toUpperCase(Locale.ROOT)),
                Integer.parseInt(text.substring(colon + 1)));
    }

    @Override
    public int compareTo(Scenario other) {
        int byWorkload = workload.compareTo(other.workload);
        return byWorkload != 0 ? byWorkload : Integer.compare(inFlight, other.inFlight);
    }

    @Override
    public String toString() {
        return workload.name().toLowerCase(Locale.ROOT) + ":" + inFlight;
    }
}
