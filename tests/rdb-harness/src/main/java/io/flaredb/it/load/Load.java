package io.flaredb.it.load;

import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.process.FlareProcess;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;

/**
 * A background workload of writer threads and timestamp threads that keep running through faults.
 *
 * <p>A test can pause the writers and compare all acknowledged writes with the database. The
 * timestamp threads are never paused. Call {@link #pause}, {@link #check} and {@link #resume} from
 * a single thread.
 */
public final class Load implements AutoCloseable {
    private static final int RAW_WRITERS = 4;
    private static final int CAS_WRITERS = 3;
    private static final int COUNTER_WRITERS = 2;
    private static final int TIMESTAMP_READERS = 2;

    /**
     * The rate per thread: high enough to overlap every fault, but too low to overload the servers.
     */
    private static final double OPERATIONS_PER_SECOND = 200;

    private final List<FlareDb> clients;
    private final LoadReport report = new LoadReport();
    private final PauseGate gate = new PauseGate();
    private final List<VerifyingWriter> writers = new ArrayList<>();
    private final WorkerGroup workers = new WorkerGroup(report);
    private final TimestampLoad timestamps;

    /**
     * Starts a load on one client.
     *
     * @param db the client, which the caller must close after closing the load
     */
    public Load(FlareDb db, long seed) {
        this(List.of(db), seed);
    }

    /**
     * Starts a load whose writers are distributed across several clients.
     *
     * @param clients the clients, which the caller must close after closing the load
     */
    public Load(List<FlareDb> clients, long seed) {
        this.clients = List.copyOf(clients);
        SplittableRandom random = new SplittableRandom(seed);
        for (int i = 0; i < RAW_WRITERS; i++) {
            start(new RawWriter(new KeyPrefix("raw" + i), random.split(), report), 1);
        }
        for (int i = 0; i < CAS_WRITERS; i++) {
            start(new CasWriter(new KeyPrefix("cas" + i), random.split(), report), 1);
        }
        start(new SharedCounter(report), COUNTER_WRITERS);
        timestamps =
                new TimestampLoad(
                        List.of(clients.getFirst()),
                        TIMESTAMP_READERS,
                        OPERATIONS_PER_SECOND,
                        report,
                        random.nextLong());
    }

    private void start(VerifyingWriter writer, int threads) {
        int first = writers.size();
        writers.add(writer);
        for (int i = 0; i < threads; i++) {
            FlareDb db = clients.get((first + i) % clients.size());
            workers.add(
                    writer.getClass().getSimpleName(),
                    OPERATIONS_PER_SECOND,
                    () -> runStep(writer, db));
        }
    }

    private void runStep(VerifyingWriter writer, FlareDb db) throws InterruptedException {
        gate.enter();
        try {
            writer.step(db);
        } finally {
            gate.leave();
        }
    }

    public LoadReport report() {
        return report;
    }

    /** Waits until the given number of additional writes is acknowledged. */
    public void awaitWrites(long more) {
        long target = report.acknowledgedWrites() + more;
        await(more + " more writes")
                .atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(1))
                .until(() -> report.acknowledgedWrites() >= target);
    }

    /** Pauses the writers until {@link #resume} is called. In-flight operations continue. */
    public void pause() {
        gate.close();
    }

    /**
     * Waits for in-flight operations, then compares all acknowledged writes with the database.
     *
     * @param storeRestarted whether the store process was restarted after {@link #pause}
     */
    public void check(boolean storeRestarted) throws InterruptedException {
        gate.awaitEmpty();
        // The writers may have a short timeout. Each check reads before it changes any state.
        for (VerifyingWriter writer : writers) {
            await().atMost(FlareProcess.DEADLINE)
                    .ignoreExceptionsInstanceOf(UnavailableException.class)
                    .untilAsserted(() -> writer.check(clients.getFirst(), storeRestarted));
        }
    }

    /** Resumes the writers. */
    public void resume() {
        gate.open();
    }

    /** Stops all threads, then checks the timestamps for duplicates. */
    @Override
    public void close() throws InterruptedException {
        workers.close();
        timestamps.close();
    }
}
