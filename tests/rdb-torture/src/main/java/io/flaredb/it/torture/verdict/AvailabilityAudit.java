package io.flaredb.it.torture.verdict;

import io.flaredb.client.FlareDbException;
import io.flaredb.it.load.Pacer;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Checks that operations succeed while a fault is active. Each operation is checked separately, so
 * the progress of one client or region cannot hide the outage of another.
 */
public final class AvailabilityAudit {
    /** Long enough for a failover on a busy machine. */
    static final Duration MAX_OUTAGE = Duration.ofSeconds(30);

    /** Allows for the longest outage before each success, so only a blocked call takes longer. */
    private static final Duration MAX_DURATION = Duration.ofSeconds(150);

    private static final int REQUIRED_SUCCESSES = 3;
    private static final double ATTEMPTS_PER_SECOND = 20;

    private final Map<String, Runnable> probes;
    private final LongSupplier nanoClock;
    private final ProblemLog problems;

    /**
     * Creates the audit.
     *
     * @param probes operations by name, each of which has a timeout
     */
    public AvailabilityAudit(
            Map<String, Runnable> probes, LongSupplier nanoClock, ProblemLog problems) {
        this.probes = Map.copyOf(probes);
        this.nanoClock = nanoClock;
        this.problems = problems;
    }

    /**
     * Repeats all probes concurrently, until each has succeeded a few times or has been reported.
     */
    public void check(String fault) throws InterruptedException {
        check(fault, Deadline.after(MAX_DURATION));
    }

    void check(String fault, Deadline deadline) throws InterruptedException {
        List<Thread> threads = new ArrayList<>();
        probes.forEach((operation, probe) -> {
            String name = operation + " during " + fault;
            threads.add(Thread.ofPlatform().daemon().name(name).start(() -> repeat(name, probe)));
        });
        problems.joinOrReport(threads, deadline, ProblemLog.Kind.NO_FAILOVER, "did not return");
    }

    private void repeat(String name, Runnable probe) {
        Pacer pacer = new Pacer(ATTEMPTS_PER_SECOND);
        long sinceNanos = nanoClock.getAsLong();
        int successes = 0;
        while (successes < REQUIRED_SUCCESSES) {
            pacer.await();
            // Measured before the attempt, so that one stall of the whole machine is not an outage.
            Duration outage = Duration.ofNanos(nanoClock.getAsLong() - sinceNanos);
            try {
                probe.run();
                successes++;
                sinceNanos = nanoClock.getAsLong();
            } catch (FlareDbException e) {
                ThreadDiagnostics.recordError(e);
                if (outage.compareTo(MAX_OUTAGE) >= 0) {
                    problems.report(
                            ProblemLog.Kind.NO_FAILOVER,
                            "%s failed for %d s: %s".formatted(name, outage.toSeconds(), e));
                    return;
                }
            } catch (RuntimeException e) {
                problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, name + ": " + e);
                return;
            }
        }
    }
}
