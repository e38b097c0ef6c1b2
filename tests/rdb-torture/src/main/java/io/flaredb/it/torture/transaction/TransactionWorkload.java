package io.flaredb.it.torture.transaction;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.history.append.Anomaly;
import io.flaredb.it.history.append.ListAppendChecker;
import io.flaredb.it.history.append.ListTransaction;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.LoadThreads;
import io.flaredb.it.torture.workload.OperationExecutor;
import io.flaredb.it.torture.workload.OperationStats;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import io.flaredb.net.flow.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletionException;
import java.util.function.BiConsumer;
import java.util.random.RandomGenerator;

/** Runs the list-append and bank workloads, and checks their results. Not thread-safe. */
public final class TransactionWorkload {
    /** The file in the report directory that holds the history after an anomaly. */
    private static final String HISTORY_FILE = "list-append.txt";

    /** The operation types that must succeed in every run. */
    static final List<Kind> KINDS =
            List.of(
                    Kind.LIST_TRANSACTION,
                    Kind.LIST_BATCH,
                    Kind.LIST_PUT,
                    Kind.LIST_GET,
                    Kind.LIST_SNAPSHOT,
                    Kind.BANK_TRANSFER,
                    Kind.BANK_AUDIT,
                    Kind.BANK_BATCH_GET);

    private static final int LIST_THREADS = 6;
    private static final int BANK_THREADS = 3;

    /** The rate of each thread, as a share of the main workload's rate. */
    private static final double THREAD_SHARE = 0.008;

    /** The rate of the two threads that take snapshots. It is fixed, because they pause writes. */
    private static final double SNAPSHOTS_PER_SECOND = 0.7;

    private static final double MIN_STEPS_PER_SECOND = 1;
    private static final int FINAL_CHUNK_KEYS = 200;

    private final OperationStats stats;
    private final ProblemLog problems;
    private final ListKeys keys;
    private final ListAppendWorkload lists;
    private final BankWorkload bank;
    private final LoadThreads threads;

    /** Opens the bank's accounts. */
    public TransactionWorkload(
            FlareDb db,
            int regions,
            OperationExecutor executor,
            OperationStats stats,
            ProblemLog problems) {
        this.stats = stats;
        this.problems = problems;
        keys = new ListKeys(regions);
        lists = new ListAppendWorkload(keys, executor);
        bank = new BankWorkload(regions, executor, problems);
        threads = new LoadThreads(problems);
        bank.openAccounts(db);
    }

    /**
     * Starts the threads. Each step uses a random client.
     *
     * @param rate the main workload's operations per second
     */
    public void start(List<FlareDb> clients, int rate, long seed) {
        SplittableRandom random = new SplittableRandom(seed);
        double threadRate = Math.max(rate * THREAD_SHARE, MIN_STEPS_PER_SECOND);
        for (int i = 0; i < LIST_THREADS; i++) {
            threads.add("list-" + i, threadRate, step(clients, random.split(), lists::step));
        }
        for (int i = 0; i < BANK_THREADS; i++) {
            threads.add("bank-" + i, threadRate, step(clients, random.split(), bank::transfer));
        }
        threads.add(
                "list-snapshots",
                SNAPSHOTS_PER_SECOND,
                step(clients, random.split(), lists::snapshotStep));
        threads.add(
                "bank-audits",
                SNAPSHOTS_PER_SECOND,
                step(clients, random.split(), (db, _) -> bank.audit(db)));
    }

    private static Runnable step(
            List<FlareDb> clients,
            RandomGenerator random,
            BiConsumer<FlareDb, RandomGenerator> operation) {
        return () -> operation.accept(clients.get(random.nextInt(clients.size())), random);
    }

    /** Like {@link #stop}, but first waits up to a limit for every operation type to succeed. */
    public void stopAfterProgress(Duration limit) throws InterruptedException {
        Deadline deadline = Deadline.after(limit);
        Pacer pacer = new Pacer(MIN_STEPS_PER_SECOND);
        while (!unacknowledgedKinds().isEmpty() && !deadline.isExpired()) {
            pacer.await();
        }
        stop();
    }

    private List<Kind> unacknowledgedKinds() {
        return KINDS.stream().filter(kind -> stats.of(kind, Outcome.ACKNOWLEDGED) == 0).toList();
    }

    /** Stops the threads, and reports the operation types that never succeeded. */
    public void stop() throws InterruptedException {
        threads.stop();
        for (Kind kind : unacknowledgedKinds()) {
            problems.report(ProblemLog.Kind.NO_PROGRESS, "no " + kind + " was acknowledged");
        }
    }

    /** Reads all keys from the recovered cluster, and then overwrites them to find locks. */
    public void checkFinalState(FlareDb db) {
        if (!bank.audit(db)) {
            problems.report(
                    ProblemLog.Kind.NOT_RECOVERED, "the bank could not be audited at the end");
        }
        List<List<Bytes>> chunks = Lists.partition(List.copyOf(keys.all()), FINAL_CHUNK_KEYS);
        threads.run(
                "final reads of lists",
                () -> chunks.forEach(chunk -> lists.readFinalValues(db, chunk)));
        var _ =
                isUnlocked(db, bank.accounts())
                        && chunks.stream().allMatch(chunk -> isUnlocked(db, chunk));
    }

    /** A write waits for every lock on its key, including shared locks and range locks. */
    private boolean isUnlocked(FlareDb db, List<Bytes> chunk) {
        boolean unlocked = true;
        var writes = chunk.stream().map(key -> db.cas().async().put(key, Bytes.EMPTY)).toList();
        for (int i = 0; i < chunk.size(); i++) {
            try {
                writes.get(i).join();
            } catch (CompletionException e) {
                problems.report(ProblemLog.Kind.STILL_LOCKED, chunk.get(i) + ": " + e.getCause());
                unlocked = false;
            }
        }
        return unlocked;
    }

    /** Reports the anomalies of the history. If there are any, saves the history in a directory. */
    public void checkHistory(Path report) throws IOException {
        List<ListTransaction> history = lists.history();
        List<Anomaly> anomalies = ListAppendChecker.check(history);
        anomalies.forEach(anomaly -> problems.report(ProblemLog.Kind.ANOMALY, anomaly.toString()));
        if (!anomalies.isEmpty()) {
            Files.write(
                    report.resolve(HISTORY_FILE),
                    history.stream().map(ListTransaction::toString).toList());
        }
    }
}
