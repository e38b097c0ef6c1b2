package io.flaredb.it.simulation.cluster;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.it.simulation.world.Cause;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import io.flaredb.server.cluster.DelegatedLocks;
import io.flaredb.server.cluster.LeaseKeyDeletion;
import io.flaredb.server.cluster.LeaseRangeRequests;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionException;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Routes and retries the requests of a workload or a store. Every attempt of a write has the same
 * request ID.
 */
public final class SimulatedClient implements ClusterClient {
    private static final long ATTEMPT_NANOS = SECOND;

    record Route(Region region, long storeId) {}

    private final SimulatedCluster cluster;
    private final SimulatedProcess process;
    private final World world;
    private final RequestId session;
    private final NavigableSet<Long> inFlight = new TreeSet<>();
    private final NavigableMap<Bytes, Route> routes = new TreeMap<>();
    private long lastSequence;
    private long stallNanos;

    public SimulatedClient(SimulatedCluster cluster, SimulatedProcess process) {
        this.cluster = cluster;
        this.process = process;
        this.world = cluster.world;
        this.session =
                RequestId.newBuilder()
                        .setClientId(world.random().nextLong())
                        .setSessionStartMs(world.clock(0).currentTimeMillis())
                        .build();
    }

    /** Delays the retry of each attempt that has no response. */
    public void setStallAfterTimeout(long nanos) {
        stallNanos = nanos;
    }

    /** Executes a request in the region of a key. After a failure, its outcome is unknown. */
    public <Q, R> CompletableFuture<R> execute(
            KvMethod<Q, R> method, Q request, Bytes key, long timeoutNanos) {
        return execute(method, request, key, null, timeoutNanos);
    }

    private <Q, R> CompletableFuture<R> execute(
            KvMethod<Q, R> method,
            Q request,
            Bytes key,
            @Nullable KeyRange range,
            long timeoutNanos) {
        RequestId id = nextId();
        Q identified =
                method.kind() == KvMethod.Kind.WRITE ? with(request, "request_id", id) : request;
        return retry(
                        timeoutNanos,
                        () ->
                                route(key)
                                        .thenCompose(
                                                route -> attempt(method, identified, route, range)))
                .whenComplete((_, _) -> inFlight.remove(id.getSequence()));
    }

    private RequestId nextId() {
        inFlight.add(++lastSequence);
        return session.toBuilder()
                .setSequence(lastSequence)
                .setLowestInFlight(inFlight.first())
                .build();
    }

    <Q, R> CompletableFuture<R> attempt(
            KvMethod<Q, R> method, Q request, Route route, @Nullable KeyRange range) {
        Region region = route.region();
        if (range != null && !range.equals(RegionDescriptors.rangeOf(region))) {
            world.reached("transaction rerouted");
            throw new CrossRegionException(RegionRef.of(region));
        }
        return call(method, request, route, () -> true);
    }

    /**
     * @param accepts decides whether the store executes a copy of the request that has arrived
     */
    private <Q, R> CompletableFuture<R> call(
            KvMethod<Q, R> method, Q request, Route route, BooleanSupplier accepts) {
        Region region = route.region();
        Q routed =
                with(
                        request,
                        "context",
                        method.context(request).toBuilder()
                                .setRegionId(region.getId())
                                .setRegionEpoch(region.getEpoch())
                                .build());
        if (cluster.storeOf(process) == null) {
            world.setCause(new Cause(method.name(), new RegionId(region.getId())));
        }
        return cluster.call(
                        method.name(),
                        process,
                        route.storeId(),
                        ATTEMPT_NANOS,
                        node ->
                                accepts.getAsBoolean()
                                        ? node.handler().executeAsNode(method, routed)
                                        : new CompletableFuture<R>())
                .whenComplete((_, failure) -> {
                    if (failure != null) {
                        onFailure(route, Futures.unwrap(failure));
                    }
                });
    }

    void onFailure(Route route, Throwable failure) {
        RegionError error =
                failure instanceof RegionException e ? e.error() : RegionError.getDefaultInstance();
        world.checkExpected(failure);
        if (error.getNotLeader().hasLeader()) {
            cache(route.region(), error.getNotLeader().getLeader());
        } else if (error.hasEpochNotMatch()) {
            routes.values().remove(route);
            error.getEpochNotMatch()
                    .getCurrentRegionsList()
                    .forEach(each -> cache(each, world.pick(each.getPeersList())));
        } else if (!error.hasServerIsBusy()) {
            routes.values().remove(route);
        }
    }

    /** Repeats an attempt with the current route of a key, until it succeeds or times out. */
    <T> CompletableFuture<T> retryInRegion(
            Bytes key, Deadline deadline, Function<Route, CompletableFuture<T>> attempt) {
        return retry(deadline.timeoutNanos(), () -> route(key).thenCompose(attempt));
    }

    private Route cache(Region region, Peer peer) {
        KeyRange range = RegionDescriptors.rangeOf(region);
        Route route = new Route(region, peer.getStoreId());
        routes.values()
                .removeIf(each ->
                        !RegionDescriptors.rangeOf(each.region()).intersect(range).isEmpty());
        routes.put(range.startInclusive(), route);
        return route;
    }

    private CompletableFuture<Route> route(Bytes key) {
        if (world.chance(
                cluster.routeEvictionProbability / (cluster.storeOf(process) == null ? 8 : 1))) {
            routes.clear();
        }
        var floor = routes.floorEntry(key);
        if (floor != null && RegionDescriptors.rangeOf(floor.getValue().region()).contains(key)) {
            return CompletableFuture.completedFuture(floor.getValue());
        }
        return callPd("route lookup", pd -> pd.routes().route(key).orElseThrow().getRegion())
                .thenApply(region -> cache(region, world.pick(region.getPeersList())));
    }

    private <T> CompletableFuture<T> callPd(String name, Function<PlacementDriver, T> request) {
        return cluster.network.call(
                name,
                process,
                cluster.pd.process(),
                ATTEMPT_NANOS,
                () -> CompletableFuture.completedFuture(request.apply(cluster.pd.driver())));
    }

    private <T> CompletableFuture<T> retry(
            long timeoutNanos, Supplier<CompletableFuture<T>> attempt) {
        CompletableFuture<T> result = new CompletableFuture<>();
        retry(world.nowNanos() + timeoutNanos, 2 * MILLISECOND, attempt, result);
        return result;
    }

    private <T> void retry(
            long endNanos,
            long backoffNanos,
            Supplier<CompletableFuture<T>> attempt,
            CompletableFuture<T> result) {
        attempt.get()
                .whenComplete((value, failure) -> {
                    if (failure == null) {
                        result.complete(value);
                    } else if (Futures.unwrap(failure) instanceof CrossRegionException) {
                        result.completeExceptionally(failure);
                    } else if (Futures.unwrap(failure).getCause()
                            instanceof ChangeRejectedException rejected) {
                        result.completeExceptionally(
                                new RequestRejectedException(
                                        String.valueOf(rejected.getMessage())));
                    } else if (world.nowNanos() >= endNanos) {
                        result.completeExceptionally(new UnavailableException("timed out"));
                    } else {
                        long next = Math.min(4 * backoffNanos, 700 * MILLISECOND);
                        boolean isSilent = Futures.unwrap(failure) instanceof TimeoutException;
                        process.after(
                                backoffNanos + (isSilent ? stallNanos : 0),
                                () -> retry(endNanos, next, attempt, result));
                    }
                });
    }

    @SuppressWarnings("unchecked") // a builder creates the type of its message
    private static <Q> Q with(Q request, String field, Message value) {
        Message.Builder builder = ((Message) request).toBuilder();
        return (Q)
                builder.setField(builder.getDescriptorForType().findFieldByName(field), value)
                        .build();
    }

    @Override
    public <Q, R> CompletableFuture<R> sendByKey(
            KvMethod<Q, R> method, Q request, Deadline deadline) {
        if (process.isAlive()) { // the last task of a crashed store continues without an effect
            cluster.decisions.onRequest(request);
        }
        return execute(method, request, keyOf(request), deadline.timeoutNanos())
                .thenApply(response -> {
                    cluster.decisions.onResponse(request, response);
                    return response;
                });
    }

    private static Bytes keyOf(Object request) {
        Message message = (Message) request;
        var key =
                (ByteString)
                        message.getField(message.getDescriptorForType().findFieldByName("key"));
        return Bytes.wrap(key.toByteArray());
    }

    @Override
    public <Q, R> CompletableFuture<R> sendToRange(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        return execute(method, request, range.startInclusive(), range, deadline.timeoutNanos());
    }

    @Override
    public <Q, R> Optional<CompletableFuture<R>> sendOnceIfLed(
            KvMethod<Q, R> method, Q request, KeyRange range, Deadline deadline) {
        return cluster.stores.stream()
                .filter(store -> store.process() == process)
                .findFirst()
                .map(store -> store.node().localRegions())
                .flatMap(local ->
                        Optional.ofNullable(local.findLed(range.startInclusive()))
                                .map(RegionRef::of)
                                .filter(region -> region.range().equals(range))
                                .map(region ->
                                        executeLocally(
                                                local,
                                                method,
                                                with(request, "context", region.context()),
                                                deadline)));
    }

    private <Q, R> CompletableFuture<R> executeLocally(
            LocalRegions local, KvMethod<Q, R> method, Q request, Deadline deadline) {
        world.reached("local prepare");
        CompletableFuture<R> response = Futures.started(() -> local.execute(method, request));
        process.after(
                deadline.timeoutNanos(),
                () -> {
                    if (!response.isDone()) {
                        response.completeExceptionally(new TimeoutException("no response"));
                    }
                });
        return response.whenComplete((_, failure) -> world.checkExpected(failure));
    }

    @Override
    public CompletableFuture<KeyRange> locate(Bytes key, Deadline deadline) {
        return retry(deadline.timeoutNanos(), () -> route(key))
                .thenApply(route -> RegionDescriptors.rangeOf(route.region()));
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        return retry(
                deadline.timeoutNanos(),
                () ->
                        callPd(
                                "timestamp",
                                pd -> new TimestampRange(pd.timestamps().allocate(count), count)));
    }

    @Override
    public DelegatedLocks newLocks() {
        throw new UnsupportedOperationException();
    }

    @Override
    public void bindTo(long clusterId) {}

    @Override
    public void close() {}

    @Override
    public <Q, R> CompletableFuture<R> send(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        return new Forwarded<>(method, request, deadline).start(null);
    }

    @Override
    public <Q, R> CompletableFuture<R> sendScreened(
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        throw new UnsupportedOperationException("access control is off");
    }

    @Override
    public <Q, R> CompletableFuture<R> sendLocalFirst(
            LocalAttempt<R> attempt,
            KvMethod<Q, R> method,
            Q request,
            RegionContext user,
            PageLimit limit,
            Deadline deadline) {
        return new Forwarded<>(method, request, deadline).start(attempt);
    }

    /**
     * A request with one key that a store forwards. Its failure says whether it may have had an
     * effect.
     */
    private final class Forwarded<Q, R> {
        private final KvMethod<Q, R> method;
        private final Q request;
        private final Deadline deadline;
        private final RequestId id = nextId();
        private final CompletableFuture<R> result = new CompletableFuture<>();
        private int unrejectedAttempts;

        Forwarded(KvMethod<Q, R> method, Q request, Deadline deadline) {
            this.method = method;
            this.request = isWrite(method) ? with(request, "request_id", id) : request;
            this.deadline = deadline;
        }

        private static boolean isWrite(KvMethod<?, ?> method) {
            return method.kind() == KvMethod.Kind.WRITE;
        }

        CompletableFuture<R> start(@Nullable LocalAttempt<R> local) {
            process.after(deadline.timeoutNanos(), this::giveUp);
            if (local == null) {
                send();
            } else {
                sendLocally(local);
            }
            return result.whenComplete((_, _) -> inFlight.remove(id.getSequence()));
        }

        private void giveUp() {
            if (!result.isDone()) {
                result.completeExceptionally(
                        isWrite(method) && unrejectedAttempts > 0
                                ? new OutcomeUnknownException("timed out")
                                : new UnavailableException("timed out"));
            }
        }

        private void sendLocally(LocalAttempt<R> local) {
            unrejectedAttempts++;
            world.setCause(new Cause(method.name(), new RegionId(local.regionId())));
            CompletableFuture<Boolean> ended =
                    Futures.started(() -> local.start(isWrite(method) ? id : null))
                            .handle((response, failure) -> {
                                world.checkExpected(failure);
                                if (failure == null && method.regionError(response) == null) {
                                    result.complete(response);
                                } else if (failure == null) {
                                    unrejectedAttempts--;
                                }
                                return true;
                            });
            process.completeOnTimeout(ended, true, Duration.ofNanos(ATTEMPT_NANOS))
                    .thenRun(this::send);
        }

        private void send() {
            if (!result.isDone()) {
                // The timer of this request ends it before the retries give up.
                retry(
                                deadline.timeoutNanos() + 1,
                                () -> route(keyOf(request)).thenCompose(this::attempt))
                        .thenAccept(result::complete);
            }
        }

        /** A stream never duplicates a request, so a rejected attempt has no later effect. */
        private CompletableFuture<R> attempt(Route route) {
            if (deadline.isCancelled()) {
                giveUp();
            }
            if (result.isDone()) {
                return CompletableFuture.failedFuture(
                        new TimeoutException("the caller has given up"));
            }
            unrejectedAttempts++;
            Route target =
                    method.context(request).getStaleRead()
                            ? new Route(
                                    route.region(),
                                    world.pick(route.region().getPeersList()).getStoreId())
                            : route;
            AtomicBoolean hasArrived = new AtomicBoolean();
            return call(method, request, target, () -> !hasArrived.getAndSet(true))
                    .whenComplete((_, failure) -> {
                        if (failure != null && Futures.unwrap(failure) instanceof RegionException) {
                            unrejectedAttempts--;
                        }
                    });
        }
    }

    @Override
    public CompletableFuture<?> split(Bytes key, Deadline deadline) {
        routes.clear();
        return route(key)
                .thenCompose(route ->
                        cluster.call(
                                "split",
                                process,
                                route.storeId(),
                                deadline.timeoutNanos(),
                                node -> node.rangeChanges().split(node.regionOf(key), key, false)));
    }

    @Override
    public CompletableFuture<Void> readLeases(
            Collection<Bytes> leaseIds,
            boolean withKeyRanges,
            BiConsumer<Bytes, LeaseStatus> each,
            Deadline deadline) {
        // The lease can end before its reader acts on the result.
        long delayNanos = world.chance(0.1) ? world.between(MILLISECOND, 2 * SECOND) : 0;
        return new LeaseRequests(new SimulatedSender(this), deadline)
                .get(List.copyOf(leaseIds), withKeyRanges, each)
                .thenRunAsync(() -> {}, task -> process.after(delayNanos, task));
    }

    @Override
    public CompletableFuture<Void> addLeaseRanges(
            Map<Bytes, List<KeyRange>> added, Consumer<Bytes> onEnded, Deadline deadline) {
        long delayNanos = world.chance(0.1) ? world.between(MILLISECOND, 2 * SECOND) : 0;
        return new LeaseRangeRequests(new SimulatedSender(this), deadline)
                .addRanges(new TreeMap<>(added), onEnded)
                .thenRunAsync(() -> {}, task -> process.after(delayNanos, task));
    }

    @Override
    public CompletableFuture<Map<Bytes, CompletableFuture<Void>>> deleteLeaseKeys(
            Map<Bytes, List<KeyRange>> ranges, Runnable onProgress, Deadline deadline) {
        return new LeaseKeyDeletion(new SimulatedSender(this), onProgress, deadline).start(ranges);
    }

    @Override
    public CompletableFuture<Void> readLeasesScreened(
            Collection<Bytes> leaseIds, BiConsumer<Bytes, LeaseStatus> each, Deadline deadline) {
        throw new UnsupportedOperationException("access control is off");
    }

    @Override
    public WatchConsumer.Source newWatcher(
            KeyRange range, WatchOptions options, RegionContext user, WatchConsumer consumer) {
        return new SimulatedWatchers(cluster, process, this).newWatcher(range, options, consumer);
    }
}
