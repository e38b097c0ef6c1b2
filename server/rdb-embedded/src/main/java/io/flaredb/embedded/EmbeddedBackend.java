package io.flaredb.embedded;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.driver.RouteLookup;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestFailure;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/** The backend for a store and a placement driver that run in this process. Thread-safe. */
final class EmbeddedBackend implements Backend {
    private final PdNode pd;
    private final PlacementDriver driver; // The only member leads until it fails or is closed.
    private final StoreNode node;
    private final FatalErrorLatch fatal;
    private final RetryLoop retry;
    private final KvSender kv;

    /**
     * Takes ownership of a running placement driver and store.
     *
     * @param timer must remain open until this backend is closed
     */
    EmbeddedBackend(PdNode pd, StoreNode node, FatalErrorLatch fatal, Timer timer) {
        this.pd = pd;
        this.driver = pd.leader();
        this.node = node;
        this.fatal = fatal;
        this.retry = new RetryLoop(timer);
        this.kv = kv(RequestId.getDefaultInstance());
    }

    @Override
    public KvSender kv() {
        return kv;
    }

    @Override
    public KvSender kv(RequestId callerId) {
        return new EmbeddedKvSender(node, fatal, retry, callerId, false);
    }

    @Override
    public WatchTransport watches() {
        return new EmbeddedWatchTransport(node.watches(), kv, retry);
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        return fromMemory(
                deadline, () -> new TimestampRange(driver.timestamps().allocate(count), count));
    }

    @Override
    public <Q, R> R queryPd(
            MethodDescriptor<Q, R> method, LongFunction<Q> request, Deadline deadline) {
        return join(
                fromMemory(
                        deadline,
                        () ->
                                new EmbeddedPd(pd, driver)
                                        .query(method, request.apply(driver.clusterId()))));
    }

    @Override
    public <Q, R> R changePd(
            MethodDescriptor<Q, R> method,
            LongFunction<Q> request,
            String unknownOutcome,
            Deadline deadline) {
        return new EmbeddedPd(pd, driver)
                .change(method, request.apply(driver.clusterId()), unknownOutcome, deadline);
    }

    @Override
    public CompletableFuture<Long> clusterId(Deadline deadline) {
        return fromMemory(deadline, driver::clusterId);
    }

    @Override
    public List<StoreInfo> stores(Deadline deadline) {
        return join(fromMemory(deadline, () -> driver.registry().stores())).stream()
                .map(ClusterInfoMapper::store)
                .toList();
    }

    @Override
    public List<RegionInfo> regions(Deadline deadline) {
        var routes =
                fromMemory(
                        deadline,
                        () -> driver.routes().scan(KeyRange.ALL, RouteLookup.MAX_SCAN_REGIONS));
        return join(routes).stream().map(ClusterInfoMapper::region).toList();
    }

    @Override
    public CompletableFuture<SplitRegionResponse> splitRegion(
            Bytes key, boolean autoMerge, Deadline deadline) {
        return changeRange(
                key, region -> node.rangeChanges().split(region, key, autoMerge), deadline);
    }

    @Override
    public Region mergeRegion(RegionInfo target, long sourceId, Deadline deadline) {
        Function<RegionPeer, CompletableFuture<Region>> merge =
                region -> {
                    if (region.id().value() != target.id()) {
                        throw new IllegalArgumentException(
                                "region " + Long.toUnsignedString(target.id()) + " does not exist");
                    }
                    return node.rangeChanges().merge(region, sourceId);
                };
        return join(changeRange(target.range().startInclusive(), merge, deadline));
    }

    /** Runs a change of the region that contains a key. */
    private <T> CompletableFuture<T> changeRange(
            Bytes key, Function<RegionPeer, CompletableFuture<T>> change, Deadline deadline) {
        return retry.run(
                deadline,
                () -> {
                    fatal.check();
                    return Futures.started(() -> change.apply(node.regionOf(key)))
                            .copy()
                            .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                            .exceptionally(error -> {
                                throw changeFailure(error);
                            });
                });
    }

    private static RuntimeException changeFailure(Throwable error) {
        if (error instanceof TimeoutException) {
            return new OutcomeUnknownException(
                    "the embedded store has not finished the change yet", error);
        }
        RegionError rejection = RequestFailure.regionErrorOf(error);
        return rejection != null
                ? EmbeddedErrorMapper.ofRegionError(rejection)
                : EmbeddedErrorMapper.ofWrite(RequestFailure.of(error));
    }

    /** Runs a query on the calling thread. The placement driver serves these from memory. */
    private <T> CompletableFuture<T> fromMemory(Deadline deadline, Supplier<T> query) {
        return retry.run(
                deadline,
                () -> {
                    fatal.check();
                    try {
                        return CompletableFuture.completedFuture(query.get());
                    } catch (TimestampsUnavailableException e) {
                        throw new RetryableException(String.valueOf(e.getMessage()), 0, e);
                    }
                });
    }

    @Override
    public List<MemberProbe> probePdMembers(Deadline deadline) {
        return List.of();
    }

    @Override
    public List<String> checkWritable(RegionInfo region, Deadline deadline) {
        try {
            retry.run(deadline, () -> confirmWritable(region.range().startInclusive()))
                    .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                    .join();
            return List.of();
        } catch (CompletionException e) {
            throw new UnavailableException(
                    "the embedded store cannot write: " + Futures.unwrap(e).getMessage());
        }
    }

    /** A region error is retryable, because a split or a merge causes one briefly. */
    private CompletableFuture<Long> confirmWritable(Bytes key) {
        return Futures.mapFailure(
                Futures.started(() -> node.regionOf(key).confirmWritable()),
                error ->
                        error instanceof RegionException e
                                ? EmbeddedErrorMapper.ofRegionError(e.error())
                                : error);
    }

    @Override
    public CompactionResult compactStore(long storeId, Deadline deadline) {
        StoreInfo store = ClusterInfoMapper.requireStore(stores(deadline), storeId);
        try {
            var result =
                    node.compactor()
                            .compact()
                            .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                            .join();
            return new CompactionResult(store.id(), result.bytesBefore(), result.bytesAfter());
        } catch (CompletionException e) {
            throw compactionFailure(Futures.unwrap(e), deadline);
        }
    }

    private static RuntimeException compactionFailure(Throwable error, Deadline deadline) {
        return error instanceof TimeoutException
                ? new UnavailableException(
                        "the embedded store has not finished the compaction yet"
                                + deadline.timeoutSuffix())
                : EmbeddedErrorMapper.ofRead(RequestFailure.of(error));
    }

    /** Waits for accepted writes and running reads, then closes both data directories. */
    @Override
    public void close() {
        retry.close();
        node.close();
        pd.close();
    }
}
