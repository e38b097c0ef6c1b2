package io.flaredb.it.torture.workload;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.typed.Codec;
import io.flaredb.it.history.Recorder;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.verdict.ProblemLog;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Predicate;

/**
 * Client threads that read and write keys in all regions and record their histories. {@link #stop}
 * stops the threads, and {@link #readAll} completes the histories.
 */
public final class Workload {
    private static final int THREADS_PER_CLIENT = 4;
    private static final int COUNTER_PERCENT = 15;
    public static final int FINAL_READER = 1_000;

    private final Recorder<CasRegister.Input, CasRegister.Output> casRecorder;
    private final Recorder<RawRegister.Input, RawRegister.Output> rawRecorder;
    private final KeyPool casKeys;
    private final KeyPool rawKeys;
    private final OperationExecutor executor;
    private final LoadThreads threads;
    private final CounterWorkload counters;

    /** Starts the threads. Half of each client's threads use CAS keys and the others raw keys. */
    public Workload(
            TortureOptions options,
            List<FlareDb> clients,
            OperationStats stats,
            ProblemLog problems,
            Predicate<CorruptionException> isInjectedCorruption) {
        // A batch is recorded once per key, and every key is read once more at the end.
        int capacity = (int) (options.rate() * (options.duration().toSeconds() + 600) * 2);
        casRecorder = new Recorder<>(capacity);
        rawRecorder = new Recorder<>(capacity);
        casKeys = new KeyPool("c", options.regions());
        rawKeys = new KeyPool("w", options.regions());
        executor =
                new OperationExecutor(stats, problems, isInjectedCorruption, options.disksFail());
        counters = new CounterWorkload(options.regions(), executor, problems);
        threads = new LoadThreads(problems);
        SplittableRandom random = new SplittableRandom(options.seed());
        double rate = options.rate() / (double) (clients.size() * THREADS_PER_CLIENT);
        for (int i = 0; i < clients.size() * THREADS_PER_CLIENT; i++) {
            FlareDb db = clients.get(i / THREADS_PER_CLIENT);
            Runnable step = i % 2 == 0 ? casStep(i, db, random.split()) : raw(i, db, random)::step;
            threads.add("load-" + i, rate, () -> runUnlessFull(step));
        }
    }

    private Runnable casStep(int number, FlareDb db, SplittableRandom random) {
        CasClient client = cas(number, db, random);
        return () -> {
            if (random.nextInt(100) < COUNTER_PERCENT) {
                counters.step(db.typed("", Codec.LONG), random);
            } else {
                client.step();
            }
        };
    }

    private CasClient cas(int number, FlareDb db, SplittableRandom random) {
        return new CasClient(number, db.cas(), casKeys, casRecorder, executor, random.split());
    }

    private RawClient raw(int number, FlareDb db, SplittableRandom random) {
        return new RawClient(number, db.raw(), rawKeys, rawRecorder, executor, random.split());
    }

    private void runUnlessFull(Runnable step) {
        if (!casRecorder.isFull() && !rawRecorder.isFull()) {
            step.run();
        }
    }

    /** Stops the threads. */
    public void stop() throws InterruptedException {
        threads.stop();
    }

    /**
     * Reads every key once more, so that the checks detect lost writes.
     *
     * @param reader a client of the recovered cluster
     */
    public void readAll(FlareDb reader) {
        SplittableRandom unused = new SplittableRandom();
        CasClient cas = cas(FINAL_READER, reader, unused);
        casKeys.all().forEach(key -> threads.run("read of " + key.name(), () -> cas.get(key)));
        counters.checkFinalValues(reader.typed("", Codec.LONG));
        RawClient raw = raw(FINAL_READER + 1, reader, unused);
        rawKeys.all().forEach(key -> threads.run("read of " + key.name(), () -> raw.get(key)));
    }

    public Recorder<CasRegister.Input, CasRegister.Output> casHistory() {
        return casRecorder;
    }

    public Recorder<RawRegister.Input, RawRegister.Output> rawHistory() {
        return rawRecorder;
    }
}
