package io.flaredb.bench;

import java.time.Duration;

/** Receives progress updates from a load. Called on the thread that runs the load. */
public interface ProgressListener {
    /** A listener that ignores all updates. */
    ProgressListener NONE =
            new ProgressListener() {
                @Override
                public void preparing(Workload workload) {}

                @Override
                public void prepared(Workload workload, int keys, int total) {}

                @Override
                public void running(
                        LoadOptions options, boolean measured, Duration since, double perSecond) {}
            };

    /** Called before the keys that the workload needs, if any, are preloaded. */
    void preparing(Workload workload);

    /**
     * Called for each key or batch of keys during preloading.
     *
     * @param keys the approximate number of keys written so far
     * @param total the total number of keys
     */
    void prepared(Workload workload, int keys, int total);

    /**
     * Called several times per second while the load runs.
     *
     * @param measured false during the warm-up, true during the measurement
     * @param since the time since the current phase started
     * @param perSecond successful operations per second since the previous call
     */
    void running(LoadOptions options, boolean measured, Duration since, double perSecond);
}
