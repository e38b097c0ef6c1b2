package io.flaredb.client.internal.blocking;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.transaction.TransactionRunner;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Committed;
import io.flaredb.client.transaction.Transaction;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements {@link Transaction} by waiting for the reads of an {@link AsyncTransaction}. */
public final class BlockingTransaction implements Transaction {
    private final AsyncTransaction async;

    public BlockingTransaction(AsyncTransaction async) {
        this.async = async;
    }

    /**
     * Runs a transaction's body on the calling thread until it has committed.
     *
     * @param resolveExecutor completes the future that resolves an interrupted commit
     */
    public static <T extends @Nullable Object> Committed<T> run(
            TransactionRunner runner, Function<Transaction, T> body, Executor resolveExecutor) {
        CallerRunsExecutor callerThread = new CallerRunsExecutor();
        return callerThread.runUntilDone(
                runner.<T>run(
                        tx -> {
                            T result = body.apply(new BlockingTransaction(tx));
                            if (result instanceof CompletionStage) {
                                throw new InvalidRequestException(
                                        "the body has returned a future, but a blocking transaction commits without waiting for it; use db.transactionAsync(tx -> ...)");
                            }
                            return CompletableFuture.completedFuture(result);
                        },
                        callerThread),
                committed -> new WriteOutcome.Commit(committed.timestamp()),
                resolveExecutor);
    }

    @Override
    public Optional<VersionedValue> get(Bytes key) {
        return FutureWaiter.read(async.get(key));
    }

    @Override
    public Map<Bytes, VersionedValue> batchGet(Collection<Bytes> keys) {
        return FutureWaiter.read(async.batchGet(keys));
    }

    @Override
    public List<VersionedEntry> scan(KeyRange range, ScanOptions options) {
        return FutureWaiter.read(async.scan(range, options));
    }

    @Override
    public void put(Bytes key, Bytes value, Expiry expiry) {
        async.put(key, value, expiry);
    }

    @Override
    public void increment(Bytes key, long delta, Expiry expiry) {
        async.increment(key, delta, expiry);
    }

    @Override
    public void delete(Bytes key) {
        async.delete(key);
    }
}
