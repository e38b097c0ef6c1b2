package io.flaredb.client.internal.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.SnapshotNotFound;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The retry state of one operation: its per-attempt timeout, whether it may have been applied, and
 * the last failure at each store. Attempts start sequentially. Each part of a multi-region batch
 * has its own state.
 */
final class RetryState {
    private static final long DEADLINE_PRECISION_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    private final Deadline deadline;
    private final Function<SessionExpiredException, RuntimeException> sessionExpiryHandler;
    private @Nullable Map<Long, String> failures; // by store ID; allocated on the first failure
    private @Nullable Set<Long> failedHandshakes; // store IDs; allocated on the first such failure
    private int timedOutAttempts;
    private long remainingNanosAtAttempt;
    private volatile @Nullable PinSearch pinSearch;

    @GuardedBy("this") // a superseded attempt can complete concurrently
    private int unresolvedAttempts;

    private RetryLoop.@Nullable AttemptContext context; // null if attempts cannot overlap

    RetryState(Deadline deadline) {
        this(deadline, expired -> expired);
    }

    /**
     * Creates the state of a write.
     *
     * @param sessionExpiryHandler returns the failure of an attempt whose session has expired in
     *     the region
     */
    RetryState(
            Deadline deadline,
            Function<SessionExpiredException, RuntimeException> sessionExpiryHandler) {
        this.deadline = deadline;
        this.sessionExpiryHandler = sessionExpiryHandler;
    }

    /** Sets the context of the current attempt. Must be called for each attempt. */
    RetryState bind(RetryLoop.AttemptContext context) {
        this.context = context;
        return this;
    }

    /** Starts the next attempt while the current one remains in flight. */
    void hedge(RetryableException reason) {
        Objects.requireNonNull(context).hedge(reason);
    }

    /** Runs an action when the operation completes, if its attempts can overlap. */
    void whenComplete(Runnable action) {
        if (context != null) {
            context.whenComplete(action);
        }
    }

    Deadline deadline() {
        return deadline;
    }

    /** Returns null unless a replica has reported that it lacks the requested snapshot. */
    @Nullable PinSearch pinSearch() {
        return pinSearch;
    }

    /** See {@link PinSearch#recordMissing}. */
    boolean recordMissingSnapshot(Route route, SnapshotNotFound error) {
        PinSearch search = Objects.requireNonNullElseGet(pinSearch, PinSearch::new);
        pinSearch = search;
        return search.recordMissing(route, error.getReason());
    }

    /**
     * Returns how long to wait for one store before starting another attempt.
     *
     * @param bytes the amount of data that must be sent in that time
     */
    long attemptTimeoutNanos(long bytes) {
        return AttemptTimeouts.nanos(deadline, timedOutAttempts, bytes);
    }

    /**
     * Returns whether the deadline can pass before the first attempt times out. After slow
     * responses, an attempt gets up to three times its timeout.
     */
    boolean allowsOnlyOneAttempt() {
        return deadline.timeoutNanos() < 4 * AttemptTimeouts.MIN_NANOS;
    }

    /**
     * Returns false if the deadline explains a timeout, which then says nothing about the store.
     */
    boolean hasTimeLeft() {
        return deadline.remainingNanos() > DEADLINE_PRECISION_NANOS;
    }

    void recordAttemptStart(long remainingNanos) {
        remainingNanosAtAttempt = remainingNanos;
    }

    /**
     * Returns the backoff after a busy store has rejected an attempt. It is at least half of the
     * time that the attempt was queued, so an operation does not queue again shortly before its
     * deadline.
     */
    long busyBackoffNanos(long requestedNanos) {
        return Math.max(requestedNanos, (remainingNanosAtAttempt - deadline.remainingNanos()) / 2);
    }

    /** Records that the last attempt exceeded its per-attempt timeout. */
    void recordAttemptTimeout() {
        timedOutAttempts++;
    }

    /**
     * Records an attempt that has no response and may be applied. Call at most once per attempt.
     */
    synchronized void recordUnresolvedAttempt() {
        unresolvedAttempts++;
    }

    /**
     * Records that a superseded attempt later received a region error or a denial, and therefore
     * had no effect.
     */
    synchronized void recordLateRejection() {
        unresolvedAttempts--;
    }

    RuntimeException onSessionExpired(SessionExpiredException expired) {
        return sessionExpiryHandler.apply(expired);
    }

    /** Returns false only if no attempt can have taken effect. */
    synchronized boolean mayHaveBeenApplied() {
        return unresolvedAttempts > 0;
    }

    /**
     * Records that the TLS handshake with a store failed. Call {@link #recordFailure} first.
     *
     * @return whether every replica has been tried, and the handshake failed with most of them
     */
    boolean recordHandshakeFailure(Route route) {
        if (failedHandshakes == null) {
            failedHandshakes = new HashSet<>();
        }
        failedHandshakes.add(route.storeId());
        int replicas = route.region().getPeersCount();
        return failedHandshakes.size() > replicas / 2
                && Objects.requireNonNull(failures).size() >= replicas;
    }

    /**
     * Records why an attempt failed.
     *
     * @param description the text that follows the store's name
     * @return an error message with the last failure at each store
     */
    String recordFailure(Route route, String description) {
        Map<Long, String> byStore = failures;
        if (byStore == null) {
            byStore = new LinkedHashMap<>();
            failures = byStore;
        }
        byStore.remove(route.storeId()); // move it to the end
        byStore.put(route.storeId(), route.store() + " " + description);
        if (byStore.size() == 1) {
            return route.store() + " " + description;
        }
        String summary =
                route.isGap()
                        ? "no store has completed the request"
                        : "no %s of region %s is available"
                                .formatted(
                                        route.isStaleRead() ? "replica" : "leader",
                                        Long.toUnsignedString(route.regionId()));
        return summary + ": " + String.join("; ", byStore.values());
    }
}
