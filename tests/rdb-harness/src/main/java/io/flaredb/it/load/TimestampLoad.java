package io.flaredb.it.load;

import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.it.load.LoadReport.Kind;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Queue;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.random.RandomGenerator;

/**
 * A background workload that requests timestamps and keeps running through faults. It checks that
 * every timestamp is unique and exceeds all timestamps that any thread received before the request.
 */
public final class TimestampLoad implements AutoCloseable {
    private static final int MAX_COUNT = 100;

    private final LoadReport report;
    private final WorkerGroup workers;
    private final AtomicLong highest = new AtomicLong();
    private final Queue<TimestampRange> received = new ConcurrentLinkedQueue<>();

    /**
     * Starts the threads.
     *
     * @param clients the clients, which the caller must close after closing the load
     * @param perSecond the maximum request rate of each thread
     */
    public TimestampLoad(
            List<FlareDb> clients,
            int threadsPerClient,
            double perSecond,
            LoadReport report,
            long seed) {
        this.report = report;
        workers = new WorkerGroup(report);
        SplittableRandom random = new SplittableRandom(seed);
        for (FlareDb client : clients) {
            for (int i = 0; i < threadsPerClient; i++) {
                RandomGenerator threadRandom = random.split();
                workers.add("timestamps", perSecond, () -> request(client, threadRandom));
            }
        }
    }

    private void request(FlareDb client, RandomGenerator random) {
        long before = highest.get();
        try {
            TimestampRange range = client.tso().next(random.nextInt(1, MAX_COUNT));
            highest.accumulateAndGet(
                    range.last(), Math::max); // signed comparison is safe below 2^63
            received.add(range);
            report.timestamps(range.count());
            if (range.first() <= before) {
                report.addViolation(Kind.WRONG_TIMESTAMP, range + " was issued after " + before);
            }
        } catch (UnavailableException e) {
            report.rejected(e); // a failed request violates no guarantee
        }
    }

    /** Stops the threads, then checks that no two timestamp ranges overlap. */
    @Override
    public void close() throws InterruptedException {
        workers.close();
        List<TimestampRange> sorted = new ArrayList<>(received);
        sorted.sort(Comparator.comparingLong(TimestampRange::first));
        for (int i = 1; i < sorted.size(); i++) {
            if (sorted.get(i).first() <= sorted.get(i - 1).last()) {
                report.addViolation(
                        Kind.WRONG_TIMESTAMP, sorted.get(i - 1) + " overlaps " + sorted.get(i));
            }
        }
    }
}
