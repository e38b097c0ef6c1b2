package io.flaredb.it.torture.verdict;

import io.flaredb.client.FlareDbException;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.net.flow.Deadline;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Checks that the clients that saw the faults work again once the cluster has recovered. */
public final class ClientRecoveryAudit {
    private static final double ATTEMPTS_PER_SECOND = 10;

    private ClientRecoveryAudit() {}

    /**
     * Repeats all probes concurrently, and reports those that have not succeeded by the deadline.
     *
     * @param probes by client name; they may block forever
     */
    public static void check(Map<String, Runnable> probes, Deadline deadline, ProblemLog problems)
            throws InterruptedException {
        List<Thread> threads = new ArrayList<>();
        probes.forEach((client, probe) ->
                threads.add(
                        Thread.ofPlatform()
                                .daemon()
                                .name(client)
                                .start(() -> repeat(probe, problems))));
        problems.joinOrReport(threads, deadline, Kind.NOT_RECOVERED, "did not recover");
        threads.forEach(Thread::interrupt);
    }

    private static void repeat(Runnable probe, ProblemLog problems) {
        Pacer pacer = new Pacer(ATTEMPTS_PER_SECOND);
        while (!Thread.currentThread().isInterrupted()) {
            try {
                probe.run();
                return;
            } catch (FlareDbException e) {
                ThreadDiagnostics.recordError(e);
                pacer.await();
            } catch (RuntimeException | Error e) {
                problems.report(Kind.UNEXPECTED_ERROR, Thread.currentThread().getName() + ": " + e);
                return;
            }
        }
    }
}
