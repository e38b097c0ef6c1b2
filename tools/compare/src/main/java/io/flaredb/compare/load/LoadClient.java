package io.flaredb.compare.load;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.load.LoadRunner;
import io.flaredb.bytes.Bytes;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.DoubleSupplier;

/** Puts the loads on one system, one after the other. */
public final class LoadClient {
    private static final int CONTENDED_KEYS = 1;
    private static final Bytes PROBE = Bytes.utf8("probe");
    private static final long READY_NANOS = TimeUnit.SECONDS.toNanos(90);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
    private static final long PROBE_SECONDS = 5;

    /** Of a warm-up, for all loads together: compilers pause for a second and go on. */
    private static final Duration PASS = Duration.ofSeconds(8);

    /** The compilers' share of the processor time in a pass, below which a system is warm. */
    private static final double LITTLE_COMPILING = 0.05;

    private LoadClient() {}

    /** Opens the way to a system, whose servers may still be starting. */
    @FunctionalInterface
    public interface Connector {
        /**
         * Connects.
         *
         * @param addresses as {@code host:port}
         * @throws Exception whatever is wrong: the process ends with it
         */
        Target connect(List<String> addresses) throws Exception;
    }

    /** What a client process does. */
    @FunctionalInterface
    public interface Task {
        /**
         * Does it.
         *
         * @throws Exception whatever is wrong: the process ends with it
         */
        void run() throws Exception;
    }

    /** A part of a warm-up. */
    @FunctionalInterface
    interface Pass {
        void run(Duration length) throws InterruptedException;
    }

    /**
     * The whole of a client process: connects, waits until the system takes writes, runs the loads,
     * prints a line for each. Ends the process.
     */
    public static void main(String[] arguments, Connector connector) {
        endWith(() -> {
            LoadArguments load = LoadArguments.parse(List.of(arguments));
            try (Target target = connector.connect(load.addresses())) {
                awaitWrites(target);
                run(target, load, System.out);
            }
        });
    }

    /** Runs a task and ends the process, also where a client leaves threads behind. */
    public static void endWith(Task task) {
        int exitCode = 0;
        try {
            task.run();
        } catch (Exception e) {
            e.printStackTrace(System.err);
            exitCode = 1;
        }
        System.exit(exitCode);
    }

    /**
     * Runs the loads on a system that takes writes.
     *
     * @param out gets one {@link ScenarioResult#toLine()} for each, once it is measured
     * @throws InterruptedException if the thread is; the loads end
     */
    public static void run(Target target, LoadArguments load, PrintStream out)
            throws InterruptedException {
        DoubleSupplier compiling = JitMonitor.ofTurn()::nextShare;
        LoadRunner runner =
                new LoadRunner(
                        target,
                        new DataSet(load.keys(), CONTENDED_KEYS, load.valueBytes(), load.seed()));
        Duration warmedUp =
                warmUp(load.warmUp(), length -> pass(runner, load.cells(), length), compiling);
        for (Scenario cell : load.cells()) {
            LoadResult result =
                    runner.run(
                            options(cell, load.settling(), load.duration()), ProgressListener.NONE);
            out.println(
                    ScenarioResult.of(cell, result, warmedUp, compiling.getAsDouble()).toLine());
            out.flush();
        }
    }

    /**
     * Runs passes until little is compiled in one, within the bounds.
     *
     * @return how long they ran
     */
    static Duration warmUp(WarmUp bounds, Pass pass, DoubleSupplier compiling)
            throws InterruptedException {
        Duration passed = Duration.ZERO;
        boolean isWarm = false;
        while (!isWarm && passed.compareTo(bounds.atMost()) < 0) {
            Duration left = bounds.atMost().minus(passed);
            Duration length = left.compareTo(PASS) < 0 ? left : PASS;
            pass.run(length);
            passed = passed.plus(length);
            isWarm =
                    compiling.getAsDouble() < LITTLE_COMPILING
                            && passed.compareTo(bounds.atLeast()) >= 0;
        }
        return passed;
    }

    /** All loads, since each makes other code hot. */
    private static void pass(LoadRunner runner, List<Scenario> cells, Duration length)
            throws InterruptedException {
        for (Scenario cell : cells) {
            runner.run(
                    options(cell, Duration.ZERO, length.dividedBy(cells.size())),
                    ProgressListener.NONE);
        }
    }

    private static LoadOptions options(Scenario cell, Duration settling, Duration duration) {
        return new LoadOptions(
                cell.workload(), cell.inFlight(), 0, new WarmUp(settling, settling), duration);
    }

    private static void awaitWrites(Target target) throws InterruptedException, TimeoutException {
        long deadlineNanos = System.nanoTime() + READY_NANOS;
        while (true) {
            try {
                target.put(PROBE, PROBE).get(PROBE_SECONDS, TimeUnit.SECONDS);
                return;
            } catch (ExecutionException | TimeoutException | RuntimeException e) {
                if (System.nanoTime() - deadlineNanos >= 0) {
                    TimeoutException late =
                            new TimeoutException(target.name() + " takes no writes: " + e);
                    late.initCause(e);
                    throw late;
                }
                LockSupport.parkNanos(RETRY_NANOS);
            }
        }
    }
}
