package io.flaredb.bench;

import java.time.Duration;

/** Receives progress updates from a load. Called on the thread that runs the load. */
public interface ProgressListener {
    /** A listener that ignores all updates. */
    ProgressListener NONE = new ProgressListener() {};

    /** Called before the keys that the workload needs, if any, are preloaded. */
    default void preparing(Workload workload) {}

    /**
     * Called for each key or batch of keys during preloading.
     *
     * @param keys the approximate number of keys written so far
     * @param total the total number of keys
     */
    default void prepared(Workload workload, int keys, int total) {}

    /**
     * Called several times per second while the load runs.
     *
     * @param measured false during the warm-up, true during the measurement
     * @param since the time since the current phase started
     * @param perSecond successful operations per second since the previous call
     */
    default void running(LoadOptions options, boolean measured, Duration since, double perSecond) {}
}
