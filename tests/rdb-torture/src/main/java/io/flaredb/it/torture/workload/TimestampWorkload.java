package io.flaredb.it.torture.workload;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Queue;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Requests small ranges of timestamps from several clients. Every timestamp must be unique and
 * greater than all timestamps that any client received before the request.
 */
public final class TimestampWorkload {
    private static final int MAX_COUNT = 100;
    private static final double PER_SECOND = 25;

    private final OperationStats stats;
    private final ProblemLog problems;
    private final AtomicLong highest = new AtomicLong();
    private final Queue<TimestampRange> issued = new ConcurrentLinkedQueue<>();
    private final LoadThreads threads;

    /** Starts one thread per client. */
    public TimestampWorkload(
            List<FlareDb> clients, long seed, OperationStats stats, ProblemLog problems) {
        this.stats = stats;
        this.problems = problems;
        this.threads = new LoadThreads(problems);
        SplittableRandom random = new SplittableRandom(seed);
        for (int i = 0; i < clients.size(); i++) {
            FlareDb client = clients.get(i);
            SplittableRandom own = random.split();
            threads.add(
                    "timestamps-" + i,
                    PER_SECOND,
                    () -> request(client, own.nextInt(1, MAX_COUNT)));
        }
    }

    private void request(FlareDb client, int count) {
        long before = highest.get();
        try {
            TimestampRange range = client.tso().next(count);
            highest.accumulateAndGet(range.last(), Math::max); // timestamps stay below 2^63
            issued.add(range);
            stats.count(OperationStats.Kind.TIMESTAMPS, Outcome.ACKNOWLEDGED);
            if (range.first() <= before) {
                reportViolation(range + " was issued after " + before);
            }
        } catch (UnavailableException e) { // a failed request violates no guarantee
            ThreadDiagnostics.recordError(e);
            stats.count(OperationStats.Kind.TIMESTAMPS, Outcome.FAILED);
        } catch (CorruptionException e) {
            reportViolation(e.getMessage());
        }
    }

    private void reportViolation(String text) {
        problems.report(ProblemLog.Kind.REPEATED_TIMESTAMP, text);
    }

    /** Stops the threads and checks that no two ranges overlap. */
    public void stop() throws InterruptedException {
        threads.stop();
        List<TimestampRange> sorted = new ArrayList<>(issued);
        sorted.sort(Comparator.comparingLong(TimestampRange::first));
        for (int i = 1; i < sorted.size(); i++) {
            if (sorted.get(i).first() <= sorted.get(i - 1).last()) {
                reportViolation(sorted.get(i - 1) + " overlaps " + sorted.get(i));
            }
        }
    }
}
