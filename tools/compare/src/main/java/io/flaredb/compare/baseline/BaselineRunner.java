package io.flaredb.compare.baseline;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.load.LoadRunner;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** Measures every {@link Baseline} in sequence. */
public final class BaselineRunner {
    private BaselineRunner() {}

    /** The result of one baseline at one concurrency level. */
    public record Measured(Baseline baseline, LoadResult result) {}

    /** Receives progress and results on the calling thread. */
    public interface Listener {
        /** Returns the progress listener for the loads of one baseline. */
        ProgressListener progress(Baseline baseline);

        /** Called after each load, so that earlier results survive a later failure. */
        void measured(Measured measured);
    }

    /**
     * Measures each baseline at each concurrency level. The disk baseline is measured only at
     * concurrency 1.
     *
     * @param parent an existing directory on the disk under test; a temporary directory is created
     *     in it and deleted afterwards
     * @throws IOException if the temporary directory cannot be created or deleted
     * @throws InterruptedException if the thread is interrupted; the temporary directory is deleted
     *     first
     * @throws RuntimeException if the disk, RocksDB or the network fails
     */
    public static void measure(
            Path parent,
            DataSet set,
            List<Integer> inFlight,
            WarmUp warmUp,
            Duration duration,
            Listener listener)
            throws IOException, InterruptedException {
        try (ScratchDirectory directory = ScratchDirectory.in(parent);
                EchoProcess echo = EchoProcess.start()) {
            for (Baseline baseline : Baseline.values()) {
                try (Target target = baseline.open(directory.path(), echo.port())) {
                    LoadRunner runner = new LoadRunner(target, set);
                    ProgressListener progress = listener.progress(baseline);
                    for (int concurrency : baseline.inFlight(inFlight)) {
                        LoadOptions load =
                                new LoadOptions(
                                        baseline.workload(), concurrency, 0, warmUp, duration);
                        listener.measured(new Measured(baseline, runner.run(load, progress)));
                    }
                }
            }
        }
    }
}
