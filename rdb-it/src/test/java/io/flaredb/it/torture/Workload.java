package io.flaredb.it.torture;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.it.history.RawRegister;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.VersionedRegister;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Predicate;

/**
 * Client threads that read and write keys in all regions and record their histories. {@link #end}
 * stops the threads, and {@link #readAll} completes the histories.
 */
final class Workload {
    private static final int THREADS_PER_CLIENT = 4;
    static final int READER_AT_THE_END = 1_000;

    private final Recorder<VersionedRegister.Input, VersionedRegister.Output> casRecorder;
    private final Recorder<RawRegister.Input, RawRegister.Output> rawRecorder;
    private final KeyRing casKeys;
    private final KeyRing rawKeys;
    private final Attempt attempt;
    private final LoadThreads threads;

    /** Starts the threads. Half of each client's threads use CAS keys and the others raw keys. */
    Workload(
            TortureOptions options,
            List<FlareDb> clients,
            Tally tally,
            Problems problems,
            Predicate<CorruptionException> isInjectedCorruption) {
        // A batch is recorded once per key, and every key is read once more at the end.
        int capacity = (int) (options.rate() * (options.duration().toSeconds() + 600) * 2);
        casRecorder = new Recorder<>(capacity);
        rawRecorder = new Recorder<>(capacity);
        casKeys = new KeyRing("c", options.regions());
        rawKeys = new KeyRing("w", options.regions());
        boolean disksFail =
                options.faults().contains(FaultClass.DISK_FULL)
                        || options.faults().contains(FaultClass.IO_ERROR)
                        || options.faults().contains(FaultClass.FLIP);
        attempt = new Attempt(tally, problems, isInjectedCorruption, disksFail);
        threads = new LoadThreads(problems);
        SplittableRandom random = new SplittableRandom(options.seed());
        double rate = options.rate() / (double) (clients.size() * THREADS_PER_CLIENT);
        for (int i = 0; i < clients.size() * THREADS_PER_CLIENT; i++) {
            FlareDb db = clients.get(i / THREADS_PER_CLIENT);
            Runnable step = i % 2 == 0 ? cas(i, db, random)::step : raw(i, db, random)::step;
            threads.add("load-" + i, rate, () -> runUnlessFull(step));
        }
    }

    private CasClient cas(int number, FlareDb db, SplittableRandom random) {
        return new CasClient(number, db.cas(), casKeys, casRecorder, attempt, random.split());
    }

    private RawClient raw(int number, FlareDb db, SplittableRandom random) {
        return new RawClient(number, db.raw(), rawKeys, rawRecorder, attempt, random.split());
    }

    private void runUnlessFull(Runnable step) {
        if (!casRecorder.isFull() && !rawRecorder.isFull()) {
            step.run();
        }
    }

    /** Stops the threads. */
    void end() throws InterruptedException {
        threads.end();
    }

    /**
     * Reads every key once more, so that the checks detect lost writes.
     *
     * @param reader a client of the recovered cluster
     */
    void readAll(FlareDb reader) {
        SplittableRandom unused = new SplittableRandom();
        CasClient cas = cas(READER_AT_THE_END, reader, unused);
        casKeys.all().forEach(key -> threads.run("read of " + key.name(), () -> cas.get(key)));
        RawClient raw = raw(READER_AT_THE_END + 1, reader, unused);
        rawKeys.all().forEach(key -> threads.run("read of " + key.name(), () -> raw.get(key)));
    }

    Recorder<VersionedRegister.Input, VersionedRegister.Output> casHistory() {
        return casRecorder;
    }

    Recorder<RawRegister.Input, RawRegister.Output> rawHistory() {
        return rawRecorder;
    }
}
