package io.flaredb.it.torture.workload;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.UnavailableException;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

@Isolated("an uncaught exception fails every Awaitility wait in the JVM")
class LoadThreadsTest {
    private static final double PER_SECOND = 1_000;

    private final ProblemLog problems = new ProblemLog();
    private final LoadThreads threads = new LoadThreads(problems);

    @Test
    void reportsFailedStepAndContinues() throws InterruptedException {
        AtomicInteger steps = new AtomicInteger();
        threads.add(
                "load-1",
                PER_SECOND,
                () -> {
                    if (steps.incrementAndGet() == 1) {
                        throw new AssertionError("unexpected failure");
                    }
                });

        await().atMost(FlareProcess.DEADLINE).until(() -> steps.get() > 2);
        threads.stop();

        assertThat(problems.all()).singleElement().asString().contains("unexpected failure");
    }

    @Test
    void reportsThreadThatTerminatedEarly() throws InterruptedException {
        AtomicReference<Thread> thread = new AtomicReference<>(Thread.currentThread());
        threads.add(
                "load-1",
                PER_SECOND,
                () -> {
                    thread.set(Thread.currentThread());
                    throw new UnprintableException();
                });
        await().dontCatchUncaughtExceptions()
                .atMost(FlareProcess.DEADLINE)
                .until(() -> !thread.get().isAlive());

        threads.stop();

        assertThat(problems.count(Kind.UNEXPECTED_ERROR)).isEqualTo(1);
        assertThat(problems.all()).singleElement().asString().contains("load-1 terminated");
    }

    @Test
    void reportsLastErrorAndStackOfThreadThatDoesNotStop() throws InterruptedException {
        OperationExecutor executor =
                new OperationExecutor(new OperationStats(), problems, _ -> false, false);
        Semaphore response = new Semaphore(0);
        threads.add(
                "blocked-1",
                PER_SECOND,
                () -> {
                    executor.attempt(
                            OperationStats.Kind.RAW_GET,
                            () -> {
                                throw new UnavailableException("no leader");
                            });
                    response.acquireUninterruptibly();
                });
        await().atMost(FlareProcess.DEADLINE).until(response::hasQueuedThreads);

        threads.stop(Deadline.after(Duration.ZERO));
        response.release();

        assertThat(String.join("\n", problems.markdown()))
                .containsSubsequence(
                        "blocked-1 did not stop; last error: ",
                        "UnavailableException: no leader",
                        "Semaphore.acquireUninterruptibly",
                        "### Thread dump",
                        "\"blocked-1\" ");
    }

    /** An exception that kills the thread that tries to report it. */
    private static final class UnprintableException extends RuntimeException {
        private static final long serialVersionUID = 1;

        @Override
        @SuppressWarnings("OverrideThrowableToString") // reporting it must fail too
        public String toString() {
            throw this;
        }
    }
}
