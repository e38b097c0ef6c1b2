package io.flaredb.client.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.retry.Backoff;
import io.flaredb.client.retry.Deadline;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One {@link CasKv#update}: read, then swap; after a conflict pause and do both again. A conflict
 * brings the current value along, but what was current before a pause is not so after it: where
 * others write all the time, whoever swapped on that would lose for ever.
 *
 * <p>Steps follow each other, so fields need no lock.
 */
final class CasRetryLoop {
    private static final long FIRST_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final long MAX_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** The read and the conditional write that an update is made of. */
    interface KeyAccess {
        CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline);

        CompletableFuture<CasResult> compareAndSwap(
                Bytes key, long expectedVersion, Bytes value, Deadline deadline);
    }

    private final KeyAccess keyAccess;
    private final Timer timer;
    private final Executor functionThread;
    private final Bytes key;
    private final Function<Optional<Bytes>, Bytes> change;
    private final Deadline deadline;
    private final Backoff backoff = new Backoff(FIRST_PAUSE_NANOS, MAX_PAUSE_NANOS);
    private int attempts;

    /**
     * @param functionThread where {@code change} runs, and what is read again is asked for
     */
    CasRetryLoop(
            KeyAccess keyAccess,
            Timer timer,
            Executor functionThread,
            Bytes key,
            Function<Optional<Bytes>, Bytes> change,
            Deadline deadline) {
        this.keyAccess = keyAccess;
        this.timer = timer;
        this.functionThread = functionThread;
        this.key = key;
        this.change = change;
        this.deadline = deadline;
    }

    /**
     * @param known what the key most likely is; null: to be read
     */
    CompletableFuture<VersionedValue> run(@Nullable VersionedValue known) {
        if (known == null) {
            return run();
        }
        return next(Optional.of(known.value()))
                .handle((next, failure) -> {
                    if (failure == null) {
                        return swap(known.version(), next);
                    }
                    // It may have changed: that the function fails counts only for what was read.
                    // Unless that has written something, which must not be done again.
                    Throwable cause = Futures.unwrap(failure);
                    return cause.getCause() instanceof OutcomeUnknownException
                            ? CompletableFuture.<VersionedValue>failedFuture(cause)
                            : run();
                })
                .thenCompose(Function.identity());
    }

    private CompletableFuture<VersionedValue> run() {
        return keyAccess
                .get(key, deadline)
                .thenCompose(current ->
                        next(current.map(VersionedValue::value))
                                .thenCompose(next ->
                                        swap(
                                                current.map(VersionedValue::version).orElse(0L),
                                                next)));
    }

    private CompletableFuture<Bytes> next(Optional<Bytes> value) {
        return CompletableFuture.supplyAsync(
                () -> {
                    Bytes next = changed(value);
                    Objects.requireNonNull(next, "the function of an update returned null");
                    ArgumentValidator.checkValue(next);
                    return next;
                },
                functionThread);
    }

    private CompletableFuture<VersionedValue> swap(long version, Bytes next) {
        attempts++;
        return keyAccess
                .compareAndSwap(key, version, next, deadline)
                .thenCompose(result -> ended(result, next));
    }

    /** What has become of a write of the function's own says nothing of the update. */
    private Bytes changed(Optional<Bytes> value) {
        try {
            return change.apply(value);
        } catch (RuntimeException e) {
            if (Futures.unwrap(e) instanceof OutcomeUnknownException unknown) {
                throw new UnavailableException(
                        "key "
                                + key
                                + " is as it was, since the function failed: "
                                + unknown.getMessage(),
                        unknown);
            }
            throw e;
        }
    }

    private CompletableFuture<VersionedValue> ended(CasResult result, Bytes written) {
        if (result instanceof CasResult.Conflict) {
            // Not on the timer's thread: an embedded store reads on the one that asks.
            return pause().thenComposeAsync(unused -> run(), functionThread);
        }
        CasResult.Swapped swapped = (CasResult.Swapped) result;
        return CompletableFuture.completedFuture(new VersionedValue(swapped.version(), written));
    }

    private CompletableFuture<Void> pause() {
        long pauseNanos = backoff.nextPauseNanos();
        if (pauseNanos >= deadline.remainingNanos()) {
            return CompletableFuture.failedFuture(
                    new UnavailableException(
                            "key "
                                    + key
                                    + " was changed by others before each of "
                                    + attempts
                                    + " attempts to update it"
                                    + deadline.gaveUp()));
        }
        CompletableFuture<Void> over = new CompletableFuture<>();
        timer.after(pauseNanos, () -> over.complete(null));
        return over;
    }
}
