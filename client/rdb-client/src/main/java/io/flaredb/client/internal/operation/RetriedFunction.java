package io.flaredb.client.internal.operation;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.net.flow.Futures;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The body of one transaction, or the function of one update. Thread-safe.
 *
 * <p>The client runs it again after each conflict. If it wrote by itself, it could conflict with
 * that write until the timeout, and every repetition of the write would remain. Such a write is
 * rejected. The operation then fails as well, because the function may never look at the future of
 * an asynchronous write.
 */
public final class RetriedFunction implements ApplicationCode.Scope {
    private final Object client;
    private final @Nullable Bytes updatedKey;
    private final @Nullable RetriedFunction enclosing = running();
    private final ApplicationCode application = ApplicationCode.in(this);
    private final Set<Bytes> plainReads = ConcurrentHashMap.newKeySet(); // of the current run
    private volatile @Nullable InvalidRequestException rejectedWrite;
    private volatile boolean finished;

    @GuardedBy("this")
    private boolean abandoned;

    @GuardedBy("this")
    private boolean committing;

    /**
     * Creates the function of an operation that the current thread starts.
     *
     * @param client identifies the client. Another client may belong to another database, so its
     *     writes are allowed.
     * @param updatedKey the key of an update, or null for a transaction
     */
    RetriedFunction(Object client, @Nullable Bytes updatedKey) {
        this.client = client;
        this.updatedKey = updatedKey;
    }

    /**
     * Throws {@link InvalidRequestException} if the current thread must not start a write.
     *
     * @param writesCasKey tells whether the write may change a CAS key
     */
    static void checkWrite(Object client, String operation, Predicate<Bytes> writesCasKey) {
        for (RetriedFunction function = running();
                function != null;
                function = function.enclosing) {
            if (function.client == client
                    && !function.finished
                    && (function.updatedKey == null || writesCasKey.test(function.updatedKey))) {
                throw function.reject(operation);
            }
        }
    }

    /** Records keys that the current thread reads, up to the number that a transaction can have. */
    static void onPlainRead(Object client, Collection<Bytes> keys) {
        RetriedFunction function = running();
        if (function != null
                && function.client == client
                && function.plainReads.size() < SizeLimits.MAX_TRANSACTION_KEYS) {
            function.plainReads.addAll(keys);
        }
    }

    /**
     * Rejects a transaction's write that may depend on a read outside it, because it could
     * overwrite a concurrent write.
     *
     * @param isValidated tells whether the commit would notice that write
     */
    public void checkOverwrite(Bytes key, Predicate<Bytes> isValidated) {
        if (plainReads.contains(key) && !isValidated.test(key)) {
            throw failWith(
                    "the body has read key %s outside its transaction, so this write could overwrite a concurrent one; read it as in tx.get(key) or view.in(tx).get(key)"
                            .formatted(key));
        }
    }

    private static @Nullable RetriedFunction running() {
        return (RetriedFunction) ApplicationCode.currentScope();
    }

    private InvalidRequestException reject(String operation) {
        return failWith(
                "a separate %s is not allowed in %s, which runs again after a conflict; %s"
                        .formatted(operation.replace('_', ' '), describe(), adviceFor(operation)));
    }

    private InvalidRequestException failWith(String message) {
        var rejection = new InvalidRequestException(message);
        rejectedWrite = rejection;
        return rejection;
    }

    private String adviceFor(String operation) {
        if (updatedKey != null) {
            return "return the new value instead of writing it, or replace the update by db.transaction(tx -> ...)";
        }
        return operation.startsWith("raw_")
                ? "raw keys cannot be part of a transaction, so write them before or after it"
                : "write through the transaction, as in tx.put(key, value) or view.in(tx).put(key, value), and pass tx to other methods instead of starting another transaction";
    }

    private String describe() {
        return updatedKey == null
                ? "the body of a transaction"
                : "the function that updates key " + updatedKey;
    }

    /** Runs the function once. Wraps its failure in a {@link CompletionException}. */
    public <T extends @Nullable Object> T call(Supplier<T> function) {
        checkMayContinue();
        plainReads.clear();
        T result;
        try {
            result = application.call(function);
        } catch (Throwable e) {
            throw new CompletionException(toOperationFailure(e));
        }
        checkMayContinue();
        return result;
    }

    /** Returns the future of a read of the function, whose stages continue the function. */
    public <T> CompletableFuture<T> continueAfter(CompletableFuture<T> read, Executor executor) {
        return application.completeOn(executor, read);
    }

    /** Returns the failure of the operation, for a failure of the function. */
    public Throwable toOperationFailure(Throwable thrown) {
        Throwable failure = Futures.unwrap(thrown);
        // The caller would resolve another write, and take its outcome for that of the operation.
        return failure instanceof OutcomeUnknownException
                ? new RequestRejectedException(
                        "%s failed, so its result was not written; the outcome of another write that it has made is unknown"
                                .formatted(describe()),
                        failure)
                : failure;
    }

    /** Must precede the commit of a transaction. Throws if the operation must have no effect. */
    public synchronized void beginCommit() {
        checkMayContinue();
        committing = true;
    }

    /** Reports that the commit had no effect, so that the operation can be cancelled again. */
    public synchronized void onConflict() {
        committing = false;
    }

    private synchronized void checkMayContinue() {
        InvalidRequestException rejection = rejectedWrite;
        if (rejection != null) {
            throw rejection;
        }
        if (abandoned) {
            throw new CancellationException("the operation was cancelled");
        }
    }

    /** Prevents further runs and writes. Returns false if a write may already have happened. */
    private synchronized boolean abandon() {
        abandoned = true;
        return !committing;
    }

    /** Allows the writes of stages that outlive the operation. */
    public void finish() {
        finished = true;
    }

    /** Returns the future of a transaction, which can be cancelled only if it has no effect. */
    public <T> CompletableFuture<T> cancellable(CompletableFuture<T> operation) {
        CompletableFuture<T> result =
                new CompletableFuture<>() {
                    @Override
                    public boolean cancel(boolean mayInterruptIfRunning) {
                        return abandon() && super.cancel(mayInterruptIfRunning);
                    }

                    @Override
                    public boolean completeExceptionally(Throwable failure) {
                        abandon(); // for example, by orTimeout
                        return super.completeExceptionally(failure);
                    }
                };
        return Futures.relay(operation, Runnable::run, result);
    }
}
