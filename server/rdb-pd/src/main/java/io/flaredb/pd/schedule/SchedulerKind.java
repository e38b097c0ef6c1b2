package io.flaredb.pd.schedule;

import java.util.Arrays;
import java.util.Optional;

/** The schedulers, in the order of their priority. */
public enum SchedulerKind {
    /** Restores the replica count, drains stores and spreads each region over the zones. */
    REPAIR("repair"),
    /** Splits large regions. It has no steps, because the leaders of the regions decide. */
    SPLIT("split"),
    /** Merges small neighbors, after moving them to the same stores. */
    MERGE("merge"),
    /** Moves replicas from stores that have much data to stores that have little. */
    BALANCE_REPLICAS("balance-replicas"),
    /** Transfers leaderships from stores that have many to stores that have few. */
    BALANCE_LEADERS("balance-leaders");

    private final String label;

    SchedulerKind(String label) {
        this.label = label;
    }

    /** Returns the name that operators use, such as {@code balance-leaders}. */
    public String label() {
        return label;
    }

    /** Returns the scheduler with the given {@link #label}, if there is one. */
    public static Optional<SchedulerKind> ofLabel(String label) {
        return Arrays.stream(values()).filter(kind -> kind.label.equals(label)).findFirst();
    }
}
