package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.retry.Backoff;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.CasGetResponse;
import io.flaredb.proto.kv.Reservation;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Executes one {@link CasKv#update}: reads the key, applies the function and writes with
 * compare-and-swap.
 *
 * <p>The first attempt is optimistic. After a conflict, each attempt first reserves the key on the
 * leader, because a slow function would otherwise lose to faster ones forever. The first
 * reservation blocks only other updates. If the attempt still conflicts, later reservations block
 * all writes of the key.
 *
 * <p>The steps run sequentially, so the fields need no lock.
 */
final class CasRetryLoop {
    private static final long INITIAL_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final long MAX_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Allows for pauses that the previous attempt did not have. */
    private static final long RESERVATION_MARGIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** The requests that an update is made of. */
    interface KeyAccess {
        /** Returns the expiry that {@link #compareAndSwap} gives the key. */
        default Expiry expiry() {
            return Expiry.keep();
        }

        CompletableFuture<Optional<VersionedValue>> get(Bytes key, Deadline deadline);

        CompletableFuture<CasResult> compareAndSwap(
                Bytes key, long expectedVersion, Bytes value, long updateId, Deadline deadline);

        /** Requests or releases a reservation, and reads the key if the reservation is granted. */
        CompletableFuture<CasGetResponse> reserve(
                Bytes key, Reservation reservation, Deadline deadline);
    }

    private final KeyAccess keyAccess;
    private final Timer timer;
    private final Executor functionExecutor;
    private final Bytes key;
    private final Function<Optional<Bytes>, Bytes> change;
    private final Deadline deadline;
    private final Backoff backoff = new Backoff(INITIAL_BACKOFF_NANOS, MAX_BACKOFF_NANOS);
    private final long updateId = ThreadLocalRandom.current().nextLong() | 1; // never 0
    private int attempts;
    private long attemptStartNanos;

    /** The time from the read of the previous attempt to its conflict. */
    private long lastAttemptNanos;

    private boolean mayHaveReservation;

    /**
     * Creates the loop.
     *
     * @param functionExecutor runs {@code change} and starts the read after each conflict
     */
    CasRetryLoop(
            KeyAccess keyAccess,
            Timer timer,
            Executor functionExecutor,
            Bytes key,
            Function<Optional<Bytes>, Bytes> change,
            Deadline deadline) {
        this.keyAccess = keyAccess;
        this.timer = timer;
        this.functionExecutor = functionExecutor;
        this.key = key;
        this.change = change;
        this.deadline = deadline;
    }

    /**
     * Starts the update.
     *
     * @param expected the key's likely version and value, or null to read the key first
     */
    CompletableFuture<VersionedValue> run(@Nullable VersionedValue expected) {
        return (expected == null ? run() : runFrom(expected))
                .whenComplete((written, failure) -> releaseReservation());
    }

    private CompletableFuture<VersionedValue> runFrom(VersionedValue expected) {
        return computeValue(Optional.of(expected.value()))
                .handle((next, failure) -> {
                    if (failure == null) {
                        return swap(expected, next);
                    }
                    // The expected value may be outdated, so run the function again on a fresh
                    // read. The exception is a function that may have written something itself,
                    // which must not be repeated.
                    Throwable cause = Futures.unwrap(failure);
                    return cause.getCause() instanceof OutcomeUnknownException
                            ? CompletableFuture.<VersionedValue>failedFuture(cause)
                            : run();
                })
                .thenCompose(Function.identity());
    }

    private CompletableFuture<VersionedValue> run() {
        return (attempts == 0 ? keyAccess.get(key, deadline) : reserveAndRead())
                .thenCompose(current ->
                        computeValue(current.map(VersionedValue::value))
                                .thenCompose(next -> swap(current.orElse(null), next)));
    }

    private CompletableFuture<Optional<VersionedValue>> reserveAndRead() {
        long millis =
                TimeUnit.NANOSECONDS.toMillis(2 * lastAttemptNanos + RESERVATION_MARGIN_NANOS);
        Reservation reservation =
                Reservation.newBuilder()
                        .setUpdateId(updateId)
                        .setDurationMs((int) Math.min(millis, Integer.MAX_VALUE))
                        .setExclusive(attempts > 1)
                        .build();
        mayHaveReservation = true;
        return keyAccess
                .reserve(key, reservation, deadline)
                .thenCompose(response -> {
                    if (!response.getNotGranted()) {
                        return CompletableFuture.completedFuture(KvMessageMapper.toValue(response));
                    }
                    // A reservation that is granted too late would only delay the other updates.
                    if (deadline.remainingNanos() < lastAttemptNanos + RESERVATION_MARGIN_NANOS) {
                        throw new UnavailableException(
                                "key "
                                        + key
                                        + " was not updated because earlier updates of it are still running"
                                        + deadline.timeoutSuffix());
                    }
                    return reserveAndRead(); // without backoff, because the leader has waited
                });
    }

    /**
     * Lets the next update start at once if this one ends without a write. Ignores the response.
     */
    private void releaseReservation() {
        if (mayHaveReservation) {
            keyAccess.reserve(
                    key,
                    Reservation.newBuilder().setUpdateId(updateId).build(),
                    deadline.renewed());
        }
    }

    private CompletableFuture<Bytes> computeValue(Optional<Bytes> value) {
        attemptStartNanos = System.nanoTime();
        return CompletableFuture.supplyAsync(
                () -> {
                    Bytes next = change.apply(value);
                    Objects.requireNonNull(next, "the function of an update returned null");
                    ArgumentValidator.checkValue(next);
                    return next;
                },
                functionExecutor);
    }

    private CompletableFuture<VersionedValue> swap(@Nullable VersionedValue current, Bytes next) {
        long version = current == null ? 0 : current.version();
        attempts++;
        return keyAccess
                .compareAndSwap(key, version, next, updateId, deadline)
                .thenCompose(result -> onResult(result, current, next));
    }

    private CompletableFuture<VersionedValue> onResult(
            CasResult result, @Nullable VersionedValue previous, Bytes written) {
        mayHaveReservation = false; // the write has ended it
        if (result instanceof CasResult.Conflict) {
            lastAttemptNanos = System.nanoTime() - attemptStartNanos;
            // On the function's executor, so that an interrupted caller reserves nothing.
            return backOff().thenComposeAsync(unused -> run(), functionExecutor);
        }
        CasResult.Swapped swapped = (CasResult.Swapped) result;
        return CompletableFuture.completedFuture(
                ExpiryMapper.written(
                        swapped.version(),
                        written,
                        keyAccess.expiry(),
                        Optional.ofNullable(previous)));
    }

    private CompletableFuture<Void> backOff() {
        long delayNanos = backoff.nextDelayNanos();
        if (delayNanos >= deadline.remainingNanos()) {
            return CompletableFuture.failedFuture(
                    new UnavailableException(
                            "key "
                                    + key
                                    + " was modified concurrently during all "
                                    + attempts
                                    + " update attempts"
                                    + deadline.timeoutSuffix()));
        }
        CompletableFuture<Void> elapsed = new CompletableFuture<>();
        timer.after(delayNanos, () -> elapsed.complete(null));
        return elapsed;
    }
}
