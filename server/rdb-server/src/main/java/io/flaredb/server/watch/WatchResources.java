package io.flaredb.server.watch;

/** The limits and counters that all watches of a store share. Thread-safe. */
public record WatchResources(
        WatchAdmission admission,
        WatchLimits limits,
        UnsentEventBudget budget,
        WatchMetrics metrics) {}
