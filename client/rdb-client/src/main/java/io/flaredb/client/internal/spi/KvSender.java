package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends a key-value request to the region that contains a key, and retries it until the deadline.
 * Implementations contain no code for individual operations.
 *
 * <p>Methods neither block nor throw. A future fails with a {@link FlareDbException}, or with the
 * exception that one of the caller's functions threw. Futures may complete on any thread, so
 * dependent stages must not block. Implementations are thread-safe.
 */
public interface KvSender {
    /** Returns a sender for callers that wait for each result. It may read on their thread. */
    default KvSender forBlockingCallers() {
        return this;
    }

    /** Returns a sender whose reads may be served by any replica. */
    default KvSender stale() {
        return this;
    }

    /**
     * Returns whether all writes of this sender have the same request ID, which another client
     * chose.
     */
    default boolean hasCallerId() {
        return false;
    }

    /** Finds the region that contains a key. The empty key belongs to the first region. */
    CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline);

    /**
     * Fails with an {@code AccessDeniedException} unless the caller may make a whole request, which
     * is not executed. Call it before a write is divided, because a region checks only its own
     * part. Only a remote client needs the check: a store has authorized a request before it
     * forwards it.
     *
     * @param key selects the store that checks the request
     */
    default <Q, R> CompletableFuture<?> authorize(
            KvMethod<Q, R> method, Bytes key, Supplier<Q> request, Deadline deadline) {
        return CompletableFuture.completedFuture(true);
    }

    /**
     * Reads from the region that contains a key. Attempts may overlap and may see different region
     * boundaries, so neither function may have side effects.
     *
     * @param request builds the request of one attempt
     * @param result maps a successful response, given the region for which its request was built
     */
    <Q, R, T> CompletableFuture<T> read(
            KvMethod<Q, R> method,
            Bytes key,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, T> result,
            Deadline deadline);

    /**
     * Applies a write at most once. If no response arrives and the write may have been applied, it
     * fails with {@link OutcomeUnknownException}.
     */
    <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
            KvWrite<Q, R, T> write, Deadline deadline);

    /** Like the other overload, for a request that needs only the context of each attempt. */
    default <Q, R> CompletableFuture<R> read(
            KvMethod<Q, R> method, Bytes key, Q request, Deadline deadline) {
        return read(
                method,
                key,
                region -> method.withContext(request, region.context()),
                (region, response) -> response,
                deadline);
    }

    /** Like the other overload, for a request that needs only the context and the request ID. */
    default <Q, R> CompletableFuture<R> write(
            KvMethod<Q, R> method,
            List<Bytes> keys,
            Q request,
            Function<R, WriteOutcome> outcome,
            Deadline deadline) {
        BiFunction<RegionRef, RequestId, Q> attempt =
                (region, id) ->
                        method.withRequestId(method.withContext(request, region.context()), id);
        return write(new KvWrite<>(method, keys, attempt, response -> response, outcome), deadline);
    }
}
