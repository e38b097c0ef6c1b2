package io.flaredb.client.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.retry.Deadline;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Runs a client's updates. Those of one key follow each other: at the same time each would make all
 * others lose that have read before it. The next one begins with what the one before has written.
 *
 * <p>Thread-safe.
 */
public final class PerKeyUpdateQueue {
    /** An update may be made by the function of another one of the same key, which waits for it. */
    private static final Duration PATIENCE = Duration.ofMillis(100);

    /** Which part of its time an update waits for its turn; then it takes its chance. */
    private static final int WAITING_PART = 2;

    private final Timer timer;
    private final long patienceNanos;

    /** What the last one in the row of a key has written; null: nothing, or it takes long. */
    private final ConcurrentMap<Bytes, CompletableFuture<@Nullable VersionedValue>> last =
            new ConcurrentHashMap<>();

    public PerKeyUpdateQueue(Timer timer) {
        this(timer, PATIENCE);
    }

    /**
     * @param patience how long the next one waits for one that has begun
     */
    PerKeyUpdateQueue(Timer timer, Duration patience) {
        this.timer = timer;
        this.patienceNanos = patience.toNanos();
    }

    /**
     * @param functionThread see {@link CasRetryLoop}
     */
    CompletableFuture<VersionedValue> run(
            CasRetryLoop.KeyAccess keyAccess,
            Executor functionThread,
            Bytes key,
            Function<Optional<Bytes>, Bytes> change,
            Deadline deadline) {
        CasRetryLoop update =
                new CasRetryLoop(keyAccess, timer, functionThread, key, change, deadline);
        CompletableFuture<@Nullable VersionedValue> written = new CompletableFuture<>();
        CompletableFuture<@Nullable VersionedValue> before = last.put(key, written);
        CompletableFuture<VersionedValue> running =
                before == null
                        ? begin(update, null, written)
                        : before.copy()
                                .completeOnTimeout(
                                        null,
                                        deadline.remainingNanos() / WAITING_PART,
                                        TimeUnit.NANOSECONDS)
                                .thenComposeAsync(
                                        known -> begin(update, known, written), functionThread);
        return running.whenComplete((value, failure) -> {
            last.remove(key, written);
            if (failure == null) {
                written.complete(value);
            } else { // not here: all that follow may fail at once, each within the one before
                written.completeAsync(() -> null);
            }
        });
    }

    private CompletableFuture<VersionedValue> begin(
            CasRetryLoop update,
            @Nullable VersionedValue known,
            CompletableFuture<@Nullable VersionedValue> written) {
        written.completeOnTimeout(null, patienceNanos, TimeUnit.NANOSECONDS);
        return Futures.started(() -> update.run(known));
    }
}
