package io.flaredb.it.torture;

import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.assertj.core.util.Throwables;

/**
 * Reports two faults of the clients that no workload can report: a call that blocks the main thread
 * of the run, and an exception in a background task. Thread-safe.
 */
final class RunWatchdog implements AutoCloseable {
    /** The executors that log the exceptions of their tasks. The field keeps the loggers alive. */
    private static final List<Logger> EXECUTOR_LOGS =
            List.of(
                    Logger.getLogger(Timer.class.getName()),
                    Logger.getLogger("com.google.common.util.concurrent.SequentialExecutor"));

    private final Timer timer = new Timer("run-watchdog");
    private final Runnable cancel;

    /**
     * Starts to watch the calling thread.
     *
     * @param abort runs if the watchdog is not closed within the limit
     */
    RunWatchdog(Duration limit, ProblemLog problems, Runnable abort) {
        Thread main = Thread.currentThread();
        cancel =
                timer.after(
                        limit.toNanos(),
                        () -> {
                            problems.reportStall(
                                    Kind.UNEXPECTED_ERROR,
                                    main,
                                    "did not finish within " + limit.toMinutes() + " minutes");
                            abort.run();
                        });
        for (Logger log : EXECUTOR_LOGS) {
            log.setLevel(Level.SEVERE);
            log.setFilter(entry -> {
                problems.report(
                        Kind.UNEXPECTED_ERROR,
                        entry.getMessage() + ": " + Throwables.getStackTrace(entry.getThrown()));
                return true;
            });
        }
    }

    @Override
    public void close() {
        EXECUTOR_LOGS.forEach(log -> log.setFilter(null));
        cancel.run();
        timer.close();
    }
}
