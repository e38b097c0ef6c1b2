package io.flaredb.client.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.routing.Route;
import io.flaredb.client.session.RequestTicket;
import io.flaredb.client.session.SessionExpiredException;
import io.flaredb.client.session.SessionPool;
import io.flaredb.client.spi.CrossRegionException;
import io.flaredb.proto.kv.RequestId;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Numbers writes and sends them until there is an answer. An attempt that may have been sent is
 * followed by others with the same number, to whichever store leads by then; so a write happens at
 * most once, and its answer is that of the first attempt that was carried out. Thread-safe.
 */
final class IdempotentWriter {
    private final RegionLocator router;
    private final StoreRpcClient stores;
    private final RegionRequestSender regions;
    private final RetryLoop retry;
    private final SecureRandom random = new SecureRandom(); // slow to make: not in a write's time

    /**
     * By region. Each stores the outcomes of neighbouring numbers in one record, and remembers them
     * from the lowest in flight on: so it does least if the numbers that it gets have no gaps.
     */
    private final Map<Long, SessionPool> numberings = new ConcurrentHashMap<>();

    /**
     * @param regions whose calls go to leaders only
     */
    IdempotentWriter(
            RegionLocator router,
            StoreRpcClient stores,
            RegionRequestSender regions,
            RetryLoop retry) {
        this.router = router;
        this.stores = stores;
        this.regions = regions;
        this.retry = retry;
    }

    /** Makes the request of one attempt; but for route and id always the same. */
    @FunctionalInterface
    interface Request<Q> {
        Q make(Route route, RequestId id);
    }

    /**
     * Writes keys of one region.
     *
     * @param keys at least one. If they turn out to be of several regions before anything may have
     *     been sent, this fails with an {@link CrossRegionException}.
     * @param result what an answer means
     */
    <Q, A, R extends @Nullable Object> CompletableFuture<R> write(
            List<Bytes> keys,
            StoreMethod<Q, A> method,
            Request<Q> request,
            Function<A, @Nullable R> result,
            Deadline deadline) {
        Write<Q, A, R> write = new Write<>(keys, method, request, result, deadline);
        return retry.run(deadline, write::tryOnce, write);
    }

    /** The same, where an answer says only that it has happened. */
    <Q, A> CompletableFuture<Void> write(
            List<Bytes> keys, StoreMethod<Q, A> method, Request<Q> request, Deadline deadline) {
        return write(keys, method, request, written -> null, deadline);
    }

    private RequestTicket nextNumber(Route route) {
        return numberings.computeIfAbsent(route.regionId(), id -> newNumbering()).next();
    }

    private SessionPool newNumbering() {
        return new SessionPool(random, System::currentTimeMillis);
    }

    /** One write. Its attempts begin one after the other, so fields need no lock. */
    private final class Write<Q, A, R extends @Nullable Object>
            implements RetryLoop.ResultMapper<A, R> {
        private final List<Bytes> keys;
        private final StoreMethod<Q, A> method;
        private final Request<Q> request;
        private final Function<A, @Nullable R> result;
        private final RetryState attempts;
        private @Nullable RequestTicket number; // null: none is needed yet

        Write(
                List<Bytes> keys,
                StoreMethod<Q, A> method,
                Request<Q> request,
                Function<A, @Nullable R> result,
                Deadline deadline) {
            this.keys = keys;
            this.method = method;
            this.request = request;
            this.result = result;
            this.attempts = new RetryState(deadline, this::forgotten);
        }

        CompletableFuture<A> tryOnce(RetryLoop.AttemptContext turn) {
            attempts.bind(turn);
            Route known = router.findCached(keys.get(0));
            return known != null
                    ? send(known)
                    : router.find(keys.get(0), attempts.deadline()).thenCompose(this::send);
        }

        private CompletableFuture<A> send(Route route) {
            for (Bytes key : keys) {
                if (!route.range().contains(key)) {
                    throw new CrossRegionException(route.regionId(), key);
                }
            }
            if (number == null) {
                number = nextNumber(route);
            }
            return stores.attempt(route, method, request.make(route, number.id()), attempts);
        }

        /** If no attempt can have been carried out, a number that was forgotten is no loss. */
        private RuntimeException forgotten(SessionExpiredException forgotten) {
            taken().sessionExpired(forgotten.minSessionStartMs());
            if (attempts.mayHaveBeenApplied()) {
                return forgotten;
            }
            number = null;
            return RetryableException.withoutBackoff(String.valueOf(forgotten.getMessage()));
        }

        @Override
        public @Nullable R onSuccess(A answer) {
            taken().release();
            return result.apply(answer);
        }

        @Override
        public Throwable onFailure(Throwable cause) {
            if (attempts.mayHaveBeenApplied()) {
                return unknown(cause);
            }
            if (number != null) {
                number.release();
            }
            return cause;
        }

        /** Its number stays in flight, so that regions remember it, until it is resolved. */
        private OutcomeUnknownException unknown(Throwable cause) {
            return new OutcomeUnknownException(
                    "the write was sent and may have happened, or may still happen: "
                            + cause.getMessage(),
                    cause,
                    new WriteResolver(regions, keys, taken(), attempts.deadline()));
        }

        /** Of a write for which a request was made. */
        private RequestTicket taken() {
            return Objects.requireNonNull(number);
        }
    }
}
