package io.flaredb.bench.load;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.Workload;
import io.flaredb.bytes.Bytes;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntConsumer;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Writes the keys that a workload needs before it runs. Keys are written once and reused by later
 * loads.
 */
final class Preloader {
    private static final int BATCH_BYTES = 256 * 1024;
    private static final int MAX_BATCH_KEYS = 1_000;
    private static final int BATCHES_IN_FLIGHT = 8;
    private static final int SWAPS_IN_FLIGHT = 256;

    private final Target target;
    private final KeySpace space;
    private final int batchKeys;
    private boolean rawKeysWritten;
    private boolean accountsCreated;

    Preloader(Target target, KeySpace space, DataSet set) {
        this.target = target;
        this.space = space;
        this.batchKeys = Math.clamp(BATCH_BYTES / set.valueBytes(), 1, MAX_BATCH_KEYS);
    }

    void prepare(Workload workload, ProgressListener progress) throws InterruptedException {
        IntConsumer written = keys -> progress.prepared(workload, keys, space.keys());
        switch (workload) {
            case PUT, GET, GET_STALE, SCAN -> loadRawKeys(written);
            case CAS -> loadVersions(written);
            case TRANSFER -> createAccounts(written);
            case MIXED -> {
                loadRawKeys(written);
                loadVersions(written);
            }
            case CAS_CONTENDED, TSO, WATCH_LATENCY, WATCH_FANOUT, LOCK -> {}
        }
    }

    private void loadRawKeys(IntConsumer written) throws InterruptedException {
        if (!rawKeysWritten) {
            int batches = (space.keys() - 1) / batchKeys + 1;
            runSteps(
                    batches,
                    BATCHES_IN_FLIGHT,
                    number -> {
                        written.accept(number * batchKeys);
                        return batch(number);
                    });
            rawKeysWritten = true;
        }
    }

    /** Accounts of an earlier run keep their balances. */
    private void createAccounts(IntConsumer written) throws InterruptedException {
        if (!accountsCreated) {
            runSteps(
                    space.keys(),
                    SWAPS_IN_FLIGHT,
                    account -> {
                        written.accept(account);
                        return target.swap(DataSet.account(account), 0, Bytes.utf8("0"));
                    });
            accountsCreated = true;
        }
    }

    private CompletableFuture<?> batch(int number) {
        Map<Bytes, Bytes> entries = new LinkedHashMap<>();
        int end = Math.min(space.keys() - number * batchKeys, batchKeys);
        for (int i = 0; i < end; i++) {
            int key = number * batchKeys + i;
            entries.put(DataSet.key(key), space.value(key));
        }
        return target.putAll(entries);
    }

    /** Reads all unknown versions and creates the missing CAS keys. */
    private void loadVersions(IntConsumer written) throws InterruptedException {
        space.trackVersions();
        runSteps(
                space.keys(),
                SWAPS_IN_FLIGHT,
                key -> {
                    written.accept(key);
                    return space.isVersionKnown(key)
                            ? CompletableFuture.completedFuture(null)
                            : version(key);
                });
    }

    private CompletableFuture<?> version(int key) {
        Bytes name = DataSet.key(key);
        return target.version(name)
                .thenCompose(found ->
                        found > 0
                                ? CompletableFuture.completedFuture(found)
                                : target.swap(name, 0, space.value(key))
                                        .thenApply(created -> created.orElse(-1)))
                .thenAccept(version -> space.setVersion(key, version));
    }

    /**
     * Runs the steps with at most {@code inFlight} at a time, until all have completed or one has
     * failed.
     */
    private static void runSteps(int steps, int inFlight, IntFunction<CompletableFuture<?>> step)
            throws InterruptedException {
        Semaphore free = new Semaphore(inFlight);
        AtomicReference<@Nullable Throwable> failed = new AtomicReference<>();
        for (int i = 0; i < steps && failed.get() == null; i++) {
            free.acquire();
            step.apply(i)
                    .whenComplete((result, failure) -> {
                        if (failure != null) {
                            failed.compareAndSet(null, failure);
                        }
                        free.release();
                    });
        }
        free.acquire(inFlight);
        Throwable failure = failed.get();
        if (failure != null) {
            Throwable cause = causeOf(failure);
            if (cause instanceof RuntimeException unchecked) {
                throw unchecked;
            }
            throw new CompletionException(cause);
        }
    }

    /** Unwraps the {@link CompletionException}s around a failure. */
    static Throwable causeOf(Throwable failure) {
        Throwable cause = failure;
        while (cause instanceof CompletionException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }
}
