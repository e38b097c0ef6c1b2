package io.flaredb.server.watch;

import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.time.TaskScheduler;

/** The limits, counters and threads that all watches of a store share. Thread-safe. */
public record WatchResources(
        WatchAdmission admission,
        WatchLimits limits,
        MemoryBudget budget,
        WatchMetrics metrics,
        TaskScheduler scheduler) {}
