package io.flaredb.it.load;

import io.flaredb.it.load.LoadReport.Kind;
import java.util.ArrayList;
import java.util.List;

/** A group of threads, each of which repeats its own step until the group is closed. */
final class WorkerGroup implements AutoCloseable {
    /** One iteration of a worker thread. */
    interface Step {
        void run() throws InterruptedException;
    }

    private final LoadReport report;
    private final List<Thread> threads = new ArrayList<>();
    private volatile boolean closed;

    /**
     * Creates an empty group.
     *
     * @param report receives every exception that a step throws; the thread then continues
     */
    WorkerGroup(LoadReport report) {
        this.report = report;
    }

    /**
     * Starts a thread.
     *
     * @param perSecond the maximum number of steps per second
     */
    void add(String name, double perSecond, Step step) {
        threads.add(Thread.ofPlatform().name("load-" + name).start(() -> repeat(perSecond, step)));
    }

    private void repeat(double perSecond, Step step) {
        Pacer pacer = new Pacer(perSecond);
        while (!closed) {
            pacer.await();
            try {
                step.run();
            } catch (Throwable e) {
                if (!closed) {
                    report.addViolation(Kind.UNEXPECTED_ERROR, e.toString());
                }
            }
        }
    }

    /** Stops and joins all threads, which makes their effects visible to the caller. */
    @Override
    public void close() throws InterruptedException {
        closed = true;
        threads.forEach(Thread::interrupt);
        for (Thread thread : threads) {
            thread.join();
        }
    }
}
