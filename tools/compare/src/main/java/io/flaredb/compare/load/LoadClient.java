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

/**
 * The main loop of a client process: warms one system up, runs the scenarios in sequence, and
 * prints their results.
 */
public final class LoadClient {
    private static final int CONTENDED_KEYS = 1;
    private static final Bytes PROBE = Bytes.utf8("probe");
    private static final long READY_NANOS = TimeUnit.SECONDS.toNanos(90);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
    private static final long PROBE_SECONDS = 5;

    /**
     * The length of one warm-up pass over all scenarios. JIT compilation can pause for a second and
     * resume, so shorter passes would end the warm-up early.
     */
    private static final Duration PASS = Duration.ofSeconds(8);

    /**
     * A system is warm when the JIT compilers use less than this share of the CPU time in a pass.
     */
    private static final double WARM_JIT_SHARE = 0.05;

    private LoadClient() {}

    /** Connects to a system whose servers may still be starting. */
    @FunctionalInterface
    public interface Connector {
        /**
         * Returns a connected target.
         *
         * @param addresses the servers, as {@code host:port}
         * @throws Exception on any failure, which terminates the process
         */
        Target connect(List<String> addresses) throws Exception;
    }

    /** The body of a client process. */
    @FunctionalInterface
    public interface Task {
        /**
         * Runs the task.
         *
         * @throws Exception on any failure, which terminates the process
         */
        void run() throws Exception;
    }

    /** One warm-up pass. */
    @FunctionalInterface
    interface Pass {
        void run(Duration length) throws InterruptedException;
    }

    /**
     * Connects, waits until the system accepts writes, runs the scenarios, prints one result line
     * for each, and exits the process.
     */
    public static void main(String[] arguments, Connector connector) {
        runAndExit(() -> {
            LoadArguments load = LoadArguments.parse(List.of(arguments));
            try (Target target = connector.connect(load.addresses())) {
                awaitWrites(target);
                run(target, load, System.out);
            }
        });
    }

    /**
     * Runs a task and then exits the process, even if a client library has left non-daemon threads
     * running.
     */
    public static void runAndExit(Task task) {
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
     * Runs the scenarios against a system that already accepts writes.
     *
     * @param out receives one {@link ScenarioResult#toLine()} after each scenario
     * @throws InterruptedException if the thread is interrupted
     */
    public static void run(Target target, LoadArguments load, PrintStream out)
            throws InterruptedException {
        DoubleSupplier compiling = JitMonitor.ofTrial()::nextShare;
        LoadRunner runner =
                new LoadRunner(
                        target,
                        new DataSet(load.keys(), CONTENDED_KEYS, load.valueBytes(), load.seed()));
        Duration warmedUp =
                warmUp(load.warmUp(), length -> pass(runner, load.scenarios(), length), compiling);
        for (Scenario scenario : load.scenarios()) {
            LoadResult result =
                    runner.run(
                            options(scenario, load.settling(), load.duration()),
                            ProgressListener.NONE);
            out.println(
                    ScenarioResult.of(scenario, result, warmedUp, compiling.getAsDouble())
                            .toLine());
            out.flush();
        }
    }

    /**
     * Runs warm-up passes, within the bounds, until JIT compilation subsides.
     *
     * @return the total warm-up time
     */
    static Duration warmUp(WarmUp bounds, Pass pass, DoubleSupplier compiling)
            throws InterruptedException {
        Duration elapsed = Duration.ZERO;
        boolean isWarm = false;
        while (!isWarm && elapsed.compareTo(bounds.atMost()) < 0) {
            Duration left = bounds.atMost().minus(elapsed);
            Duration length = left.compareTo(PASS) < 0 ? left : PASS;
            pass.run(length);
            elapsed = elapsed.plus(length);
            isWarm =
                    compiling.getAsDouble() < WARM_JIT_SHARE
                            && elapsed.compareTo(bounds.atLeast()) >= 0;
        }
        return elapsed;
    }

    /** Runs every scenario, because each one exercises different code. */
    private static void pass(LoadRunner runner, List<Scenario> scenarios, Duration length)
            throws InterruptedException {
        for (Scenario scenario : scenarios) {
            runner.run(
                    options(scenario, Duration.ZERO, length.dividedBy(scenarios.size())),
                    ProgressListener.NONE);
        }
    }

    private static LoadOptions options(Scenario scenario, Duration settling, Duration duration) {
        return new LoadOptions(
                scenario.workload(),
                scenario.inFlight(),
                scenario.perSecond(),
                new WarmUp(settling, settling),
                duration);
    }

    private static void awaitWrites(Target target) throws InterruptedException, TimeoutException {
        long deadlineNanos = System.nanoTime() + READY_NANOS;
        while (true) {
            try {
                target.put(PROBE, PROBE).get(PROBE_SECONDS, TimeUnit.SECONDS);
                return;
            } catch (ExecutionException | TimeoutException | RuntimeException e) {
                if (System.nanoTime() - deadlineNanos >= 0) {
                    TimeoutException timeout =
                            new TimeoutException(
                                    target.name()
                                            + " did not accept a write before the timeout: "
                                            + e);
                    timeout.initCause(e);
                    throw timeout;
                }
                LockSupport.parkNanos(RETRY_NANOS);
            }
        }
    }
}
