package io.flaredb.server.watch;

import io.flaredb.server.admission.ResponseMemoryBudget;

/** The limits and counters that all watches of a store share. Thread-safe. */
public record WatchResources(
        WatchAdmission admission,
        WatchLimits limits,
        ResponseMemoryBudget budget,
        WatchMetrics metrics) {}
