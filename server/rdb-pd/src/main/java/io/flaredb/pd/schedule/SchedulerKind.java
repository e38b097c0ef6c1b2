package io.flaredb.pd.schedule;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The schedulers, in the order of their priority. */
public enum SchedulerKind {
    /** Restores the replica count, drains stores and spreads each region over the zones. */
    REPAIR,
    /** Splits large regions. It has no steps, because the leaders of the regions decide. */
    SPLIT,
    /** Merges small neighbors, after moving them to the same stores. */
    MERGE,
    /** Moves replicas from stores that have much data to stores that have little. */
    BALANCE_REPLICAS,
    /** Transfers leaderships from stores that have many to stores that have few. */
    BALANCE_LEADERS;

    private final String label = name().toLowerCase(Locale.ROOT).replace('_', '-');

    /** Returns the name that operators use, such as {@code balance-leaders}. */
    public String label() {
        return label;
    }

    /** Returns the scheduler with the given {@link #label}, if there is one. */
    public static Optional<SchedulerKind> ofLabel(String label) {
        return Arrays.stream(values()).filter(kind -> kind.label.equals(label)).findFirst();
    }
}
