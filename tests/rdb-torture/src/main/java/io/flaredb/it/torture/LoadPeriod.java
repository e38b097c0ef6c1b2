package io.flaredb.it.torture;

import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * The period of load and faults that {@code --minutes} sets. At its end, all workloads are stopped
 * concurrently, even if the main thread is waiting for a fault or a recovery. Confined to the main
 * thread of the run.
 */
final class LoadPeriod {
    private static final Duration MIN_FAULT_TIME = Duration.ofSeconds(10);

    private final Deadline deadline;
    private final ProblemLog problems;
    private final CountDownLatch endedEarly = new CountDownLatch(1);
    private final List<Thread> threads = new ArrayList<>();

    interface StopAction {
        void stop() throws InterruptedException;
    }

    /** Starts the period. */
    LoadPeriod(Duration duration, ProblemLog problems) {
        this.deadline = Deadline.after(duration);
        this.problems = problems;
    }

    /** Runs each action on its own thread when the period ends. */
    void atEnd(StopAction... actions) {
        for (StopAction action : actions) {
            threads.add(Thread.ofPlatform().daemon().name("stopper").start(() -> run(action)));
        }
    }

    private void run(StopAction action) {
        try {
            var _ = endedEarly.await(deadline.remainingNanos(), TimeUnit.NANOSECONDS);
            action.stop();
        } catch (InterruptedException | RuntimeException | Error e) {
            problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, "cannot stop a workload: " + e);
        }
    }

    /** Returns whether enough time remains for a new fault to affect the load. */
    boolean allowsFault() {
        return deadline.remainingNanos() > MIN_FAULT_TIME.toNanos();
    }

    void sleepUntilEnd() {
        Pacer.sleep(Duration.ofNanos(deadline.remainingNanos()));
    }

    boolean hasEnded() {
        return deadline.isExpired();
    }

    /** Sleeps for a duration, but not beyond the end. */
    void sleep(Duration duration) {
        Pacer.sleep(Duration.ofNanos(Math.min(duration.toNanos(), deadline.remainingNanos())));
    }

    /** Runs the actions now unless they have started, and waits for them. */
    void finish() throws InterruptedException {
        endedEarly.countDown();
        for (Thread thread : threads) {
            thread.join();
        }
    }
}
