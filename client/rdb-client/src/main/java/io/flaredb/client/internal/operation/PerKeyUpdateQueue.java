package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Serializes a client's updates of the same key, which would otherwise conflict with each other.
 * Each update starts from the value that its predecessor wrote. Thread-safe.
 */
public final class PerKeyUpdateQueue {
    /**
     * Limits the wait for a running predecessor. Its function may have started the waiting update,
     * which would otherwise deadlock.
     */
    private static final Duration PREDECESSOR_TIMEOUT = Duration.ofMillis(100);

    /**
     * An update waits in the queue for at most half of its remaining time, then runs concurrently.
     */
    private static final int QUEUE_TIME_DIVISOR = 2;

    private final Timer timer;
    private final long predecessorTimeoutNanos;

    /**
     * The result of the last queued update of each key; completes with null if that update fails or
     * is slow.
     */
    private final ConcurrentMap<Bytes, CompletableFuture<@Nullable VersionedValue>>
            lastUpdateByKey = new ConcurrentHashMap<>();

    public PerKeyUpdateQueue(Timer timer) {
        this(timer, PREDECESSOR_TIMEOUT);
    }

    /**
     * Creates the queue.
     *
     * @param predecessorTimeout how long an update waits for a predecessor that has started
     */
    PerKeyUpdateQueue(Timer timer, Duration predecessorTimeout) {
        this.timer = timer;
        this.predecessorTimeoutNanos = predecessorTimeout.toNanos();
    }

    /** Queues an update. See {@link CasRetryLoop} for the parameters. */
    CompletableFuture<VersionedValue> run(
            CasRetryLoop.KeyAccess keyAccess,
            Executor functionExecutor,
            Bytes key,
            Function<Optional<Bytes>, Bytes> change,
            Deadline deadline) {
        CasRetryLoop update =
                new CasRetryLoop(keyAccess, timer, functionExecutor, key, change, deadline);
        CompletableFuture<@Nullable VersionedValue> written = new CompletableFuture<>();
        CompletableFuture<@Nullable VersionedValue> predecessor = lastUpdateByKey.put(key, written);
        CompletableFuture<VersionedValue> running =
                predecessor == null
                        ? start(update, null, written)
                        : orNullAfter(
                                        predecessor.copy(),
                                        deadline.remainingNanos() / QUEUE_TIME_DIVISOR)
                                .thenComposeAsync(
                                        expected -> start(update, expected, written),
                                        functionExecutor);
        return running.whenComplete((value, failure) -> {
            lastUpdateByKey.remove(key, written);
            if (failure == null) {
                written.complete(value);
            } else {
                // asynchronously, because a chain of immediate failures would overflow the stack
                written.completeAsync(() -> null);
            }
        });
    }

    private CompletableFuture<VersionedValue> start(
            CasRetryLoop update,
            @Nullable VersionedValue expected,
            CompletableFuture<@Nullable VersionedValue> written) {
        orNullAfter(written, predecessorTimeoutNanos);
        return Futures.started(() -> update.run(expected));
    }

    /** {@code completeOnTimeout} would take a lock of the whole JVM on the caller's thread. */
    private CompletableFuture<@Nullable VersionedValue> orNullAfter(
            CompletableFuture<@Nullable VersionedValue> future, long nanos) {
        timer.poll(
                future,
                nanos,
                () -> 0,
                () -> {
                    if (timer.isClosed()) { // it would run a chain of updates recursively
                        future.completeAsync(() -> null);
                    } else {
                        future.complete(null);
                    }
                });
        return future;
    }
}
