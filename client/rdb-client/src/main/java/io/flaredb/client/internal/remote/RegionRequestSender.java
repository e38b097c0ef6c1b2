package io.flaredb.client.internal.remote;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RegionContext;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Sends requests that need no request ID to a region, and retries them until one succeeds or the
 * deadline expires. Thread-safe.
 */
final class RegionRequestSender {
    private final RegionLocator locator;
    private final StoreRpcClient stores;
    private final RetryLoop retry;
    private final boolean staleReads;

    /**
     * Creates the sender.
     *
     * @param staleReads whether any replica may serve a request, instead of the leader
     */
    RegionRequestSender(
            RegionLocator locator, StoreRpcClient stores, RetryLoop retry, boolean staleReads) {
        this.locator = locator;
        this.stores = stores;
        this.retry = retry;
        this.staleReads = staleReads;
    }

    /** Returns a sender for reads that any replica may serve. */
    RegionRequestSender stale() {
        return new RegionRequestSender(locator, stores, retry, true);
    }

    CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
        Route cached = locator.findCached(key);
        return cached != null
                ? CompletableFuture.completedFuture(cached)
                : retry.<Route, RegionRef>run(
                        deadline, attempt -> locator.find(key, deadline), route -> route);
    }

    /**
     * Sends a request to the region that contains a key.
     *
     * @param decoder maps the response of each successful attempt
     * @param resultMapper maps the final result or failure, exactly once
     */
    <Q, R, D, T> CompletableFuture<T> sendByKey(
            Bytes key,
            StoreMethod<Q, R> method,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, D> decoder,
            RetryLoop.ResultMapper<D, T> resultMapper,
            Deadline deadline) {
        RetryState state = new RetryState(deadline);
        return retry.run(
                deadline,
                attempt -> {
                    state.bind(attempt);
                    Route cached = locator.findCached(key);
                    return cached != null
                            ? send(cached, method, request, decoder, state)
                            : locator.find(key, deadline)
                                    .thenCompose(
                                            route -> send(route, method, request, decoder, state));
                },
                resultMapper);
    }

    /** Sends a request to the region with the given ID. */
    <Q, R> CompletableFuture<R> sendByRegionId(
            long regionId,
            StoreMethod<Q, R> method,
            Function<RegionContext, Q> request,
            Deadline deadline) {
        return sendTo(() -> locator.findRegion(regionId, deadline), method, request, deadline);
    }

    /** Like {@link #sendByRegionId}, with a lookup that each attempt repeats. */
    <Q, R> CompletableFuture<R> sendTo(
            Supplier<CompletableFuture<Route>> lookup,
            StoreMethod<Q, R> method,
            Function<RegionContext, Q> request,
            Deadline deadline) {
        Function<RegionRef, Q> withContext = region -> request.apply(region.context());
        RetryState state = new RetryState(deadline);
        return retry.run(
                deadline,
                attempt ->
                        lookup.get()
                                .thenCompose(route ->
                                        send(
                                                route,
                                                method,
                                                withContext,
                                                (region, response) -> response,
                                                state.bind(attempt))));
    }

    /** Like {@link #sendByRegionId}, for the region that contains a key. */
    <Q, R> CompletableFuture<R> sendByKey(
            Bytes key,
            StoreMethod<Q, R> method,
            Function<RegionContext, Q> request,
            Deadline deadline) {
        return this.<Q, R, R, R>sendByKey(
                key,
                method,
                region -> request.apply(region.context()),
                (region, response) -> response,
                response -> response,
                deadline);
    }

    private <Q, R, D> CompletableFuture<D> send(
            Route leader,
            StoreMethod<Q, R> method,
            Function<RegionRef, Q> request,
            BiFunction<RegionRef, R, D> decoder,
            RetryState state) {
        PinSearch search = state.pinSearch();
        if (search != null) {
            return locator.replica(
                            leader.region(),
                            search.nextStore(
                                    leader, store -> locator.isSuspect(store, leader.regionId())),
                            state.deadline())
                    .thenApply(Route::forStaleRead)
                    .thenCompose(replica ->
                            stores.attempt(
                                    replica, method, request.apply(replica), decoder, state));
        }
        Route route = staleReads ? locator.anyReplica(leader) : leader;
        return stores.attempt(route, method, request.apply(route), decoder, state);
    }
}
