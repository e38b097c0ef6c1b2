package io.flaredb.client.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.routing.Route;
import io.flaredb.client.spi.Page;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;

/** Finds whom to ask, and asks until there is an answer. Thread-safe. */
final class RegionRequestSender {
    private final RegionLocator router;
    private final StoreRpcClient stores;
    private final RetryLoop retry;
    private final boolean staleReads;

    /**
     * @param staleReads whether any replica may answer a read
     */
    RegionRequestSender(
            RegionLocator router, StoreRpcClient stores, RetryLoop retry, boolean staleReads) {
        this.router = router;
        this.stores = stores;
        this.retry = retry;
        this.staleReads = staleReads;
    }

    /** A request about one key. */
    <Q, A, R> CompletableFuture<R> onKey(
            Bytes key,
            StoreMethod<Q, A> method,
            Function<Route, Q> request,
            RetryLoop.ResultMapper<A, R> ending,
            Deadline deadline) {
        RetryState attempts = new RetryState(deadline);
        return retry.run(
                deadline,
                turn -> {
                    attempts.bind(turn);
                    Route known = router.findCached(key);
                    return known != null
                            ? once(known, method, request, attempts)
                            : router.find(key, deadline)
                                    .thenCompose(route -> once(route, method, request, attempts));
                },
                ending);
    }

    /** Scans a range as far as the region goes that holds its start. */
    <Q, A, E> CompletableFuture<Page<E>> onStartOf(
            KeyRange range,
            StoreMethod<Q, A> method,
            BiFunction<Route, KeyRange, Q> request,
            Function<A, Page<E>> page,
            Deadline deadline) {
        RetryState attempts = new RetryState(deadline);
        return retry.run(
                deadline,
                turn ->
                        router.find(range.startInclusive(), deadline)
                                .thenCompose(route -> {
                                    KeyRange part = range.intersect(route.range());
                                    return once(
                                                    route,
                                                    method,
                                                    to -> request.apply(to, part),
                                                    attempts.bind(turn))
                                            .thenApply(page)
                                            .thenApply(got -> goingOn(got, part, range));
                                }));
    }

    /** Where a region's part of a range ends, the next region goes on. */
    private static <E> Page<E> goingOn(Page<E> page, KeyRange part, KeyRange range) {
        return page.resumeKey() != null || part.endExclusive().equals(range.endExclusive())
                ? page
                : new Page<>(page.entries(), part.endExclusive());
    }

    /** A request about one region. */
    <Q, A> CompletableFuture<A> onRegion(
            long regionId,
            StoreMethod<Q, A> method,
            Function<Route, Q> request,
            Deadline deadline) {
        RetryState attempts = new RetryState(deadline);
        return retry.run(
                deadline,
                turn ->
                        router.findRegion(regionId, deadline)
                                .thenCompose(route ->
                                        once(route, method, request, attempts.bind(turn))));
    }

    /**
     * One attempt. Fails with a {@link io.flaredb.client.retry.RetryableException} where the
     * request may be sent again.
     *
     * @param route to the region's leader
     * @param request made for the replica that is asked
     */
    <Q, A> CompletableFuture<A> once(
            Route route,
            StoreMethod<Q, A> method,
            Function<Route, Q> request,
            RetryState attempts) {
        Route to =
                staleReads && method.effect() == StoreMethod.Effect.NONE
                        ? router.anyReplica(route)
                        : route;
        return stores.attempt(to, method, request.apply(to), attempts);
    }
}
