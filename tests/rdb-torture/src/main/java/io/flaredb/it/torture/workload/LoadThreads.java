package io.flaredb.it.torture.workload;

import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Threads that each repeat one workload step until they are stopped. An exception in a step is
 * reported as a problem and the thread continues, so that the load cannot decline unnoticed.
 *
 * <p>Not thread-safe. Add all threads before the thread that stops them starts.
 */
public final class LoadThreads {
    /** A step is an operation and possibly its resolution, which take up to 10 s each. */
    private static final Duration STEP_TIMEOUT = Duration.ofMinutes(1);

    private final ProblemLog problems;
    private final List<Thread> threads = new ArrayList<>();
    private volatile boolean stopped;

    public LoadThreads(ProblemLog problems) {
        this.problems = problems;
    }

    /**
     * Starts a thread.
     *
     * @param perSecond maximum number of steps per second
     */
    public void add(String name, double perSecond, Runnable step) {
        threads.add(
                Thread.ofPlatform().daemon().name(name).start(() -> repeat(name, perSecond, step)));
    }

    private void repeat(String name, double perSecond, Runnable step) {
        Pacer pace = new Pacer(perSecond);
        pace.await();
        while (!stopped) {
            run(name, step);
            pace.await();
        }
    }

    /** Runs one step on the calling thread and reports any exception as a problem. */
    public void run(String name, Runnable step) {
        try {
            step.run();
        } catch (Throwable e) { // a dead thread would silently reduce the load
            problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, name + ": " + e);
            ThreadDiagnostics.recordError(e);
        }
    }

    /** Stops and joins all threads. Reports those that terminated early or do not stop. */
    public void stop() throws InterruptedException {
        stop(Deadline.after(STEP_TIMEOUT));
    }

    void stop(Deadline deadline) throws InterruptedException {
        for (Thread thread : threads) {
            if (!thread.isAlive()) {
                problems.report(
                        ProblemLog.Kind.UNEXPECTED_ERROR,
                        thread.getName() + " terminated before the workload was stopped");
            }
        }
        stopped = true;
        problems.joinOrReport(threads, deadline, ProblemLog.Kind.UNEXPECTED_ERROR, "did not stop");
    }
}
