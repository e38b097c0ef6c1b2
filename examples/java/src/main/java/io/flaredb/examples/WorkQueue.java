package io.flaredb.examples;

import io.flaredb.client.FlareDb;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedEntry;
import io.flaredb.client.typed.TypedKv;
import java.util.List;
import java.util.function.BiConsumer;

/** A queue whose jobs take effect exactly once, even if a worker crashes. Thread-safe. */
final class WorkQueue {
    private static final ScanOptions FIRST = ScanOptions.DEFAULT.withLimit(1);

    private final FlareDb db;
    private final TypedKv<String> jobs;

    WorkQueue(FlareDb db) {
        this.db = db;
        this.jobs = db.typed("examples/queue/", Codec.STRING);
    }

    /** Appends a job. Timestamps are unique, and with a fixed width they sort in arrival order. */
    void submit(String job) {
        jobs.put("%016x".formatted(db.tso().next()), job);
    }

    /**
     * Removes the oldest job in one transaction with the handler's writes. The handler runs again
     * if another worker has taken the job first.
     *
     * @return false if the queue is empty
     */
    boolean processNext(BiConsumer<Transaction, String> handler) {
        return db.transaction(
                        tx -> {
                            List<TypedEntry<String>> head = jobs.in(tx).scan(FIRST);
                            for (TypedEntry<String> job : head) {
                                handler.accept(tx, job.value());
                                jobs.in(tx).delete(job.key());
                            }
                            return !head.isEmpty();
                        })
                .value();
    }
}
