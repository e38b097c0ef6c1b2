package io.flaredb.cli.bench;

import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Workload;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;

/** Prints the progress of a load every two seconds. Not thread-safe. */
public final class BenchProgress implements ProgressListener {
    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final PrintStream err;
    private final String prefix;
    private long lastNanos = System.nanoTime();

    /**
     * @param prefix identifies the target; see {@link #warnIfUnreliable}
     */
    BenchProgress(PrintStream err, String prefix) {
        this.err = err;
        this.prefix = prefix;
    }

    @Override
    public void preparing(Workload workload) {
        line(prefix + BenchTable.name(workload) + ": preparing");
    }

    @Override
    public void prepared(Workload workload, int keys, int totalKeys) {
        if (isDue()) {
            line(
                    "%s%s: preparing, %d of %d keys"
                            .formatted(prefix, BenchTable.name(workload), keys, totalKeys));
        }
    }

    @Override
    public void running(LoadOptions options, boolean measured, Duration since, double perSecond) {
        if (isDue()) {
            line(
                    String.format(
                            Locale.ROOT,
                            "%s: %s for %.0f s, %.0f/s",
                            load(prefix, options),
                            measured ? "measuring" : "warming up",
                            since.toNanos() / 1e9,
                            perSecond));
        }
    }

    private boolean isDue() {
        long now = System.nanoTime();
        if (now - lastNanos < INTERVAL_NANOS) {
            return false;
        }
        lastNanos = now;
        return true;
    }

    private void line(String text) {
        err.print(text + '\n');
        err.flush();
    }

    /**
     * Warns if a load did not reach a steady state or had failed operations.
     *
     * @param prefix printed before the workload's name; empty for the cluster
     */
    public static void warnIfUnreliable(PrintStream err, String prefix, LoadResult result) {
        String load = load(prefix, result.options());
        if (!result.steady()) {
            Diagnostics.print(
                    err,
                    "%s: throughput was not steady after %d s of warm-up"
                            .formatted(load, result.warmedUp().toSeconds()));
        }
        if (result.firstFailure() != null) {
            Diagnostics.print(
                    err,
                    "%s: %d operations failed; first error: %s"
                            .formatted(load, result.failures(), result.firstFailure()));
        }
        if (result.operations() == 0) {
            Diagnostics.print(err, load + ": no operation succeeded");
        }
    }

    private static String load(String prefix, LoadOptions options) {
        return "%s%s, %d in flight"
                .formatted(prefix, BenchTable.name(options.workload()), options.inFlight());
    }

    /**
     * Fails the command if any result is invalid.
     *
     * @throws CommandException if a load had failed operations or no successful ones
     */
    public static void requireSuccess(List<LoadResult> results) {
        long failed =
                results.stream()
                        .filter(each -> each.failures() > 0 || each.operations() == 0)
                        .count();
        if (failed > 0) {
            throw new CommandException(
                    ExitCode.FAILED,
                    "%d of %d loads had failed operations or no successful ones"
                            .formatted(failed, results.size()));
        }
    }
}
