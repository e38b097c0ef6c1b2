package io.flaredb.embedded;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.ClusterSettings;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.AuthBackend;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.SchedulingMapper;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AdvanceTsoRequest;
import io.flaredb.proto.pd.AdvanceTsoResponse;
import io.flaredb.proto.pd.RecordBackupResponse;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.SetRegionSettingResponse;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestFailure;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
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
        this.kv = new EmbeddedKvSender(node, fatal, retry);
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
    public AuthBackend auth() {
        return new EmbeddedAuthBackend(this, driver.policyAdmin());
    }

    @Override
    public CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline) {
        return queryPd(deadline, () -> new TimestampRange(driver.allocateTimestamps(count), count));
    }

    @Override
    public CompletableFuture<SetRegionSettingResponse> setRegionSetting(
            SetRegionSettingRequest request, Deadline deadline) {
        if (!request.hasProtectPrefix() && !request.hasUnprotectPrefix()) {
            throw new RequestRejectedException(
                    "this operation requires a cluster; an embedded store neither splits nor merges by itself");
        }
        return EmbeddedPdChange.run(
                () -> {
                    driver.setRegionSetting(
                            request.toBuilder().setClusterId(driver.clusterId()).build());
                    return SetRegionSettingResponse.getDefaultInstance();
                },
                "the setting may have been changed",
                deadline);
    }

    @Override
    public CompletableFuture<AdvanceTsoResponse> advanceTso(
            AdvanceTsoRequest request, Deadline deadline) {
        return EmbeddedPdChange.run(
                () ->
                        driver.advanceTso(
                                request.toBuilder().setClusterId(driver.clusterId()).build()),
                "the timestamps may have been advanced",
                deadline);
    }

    @Override
    public CompletableFuture<RecordBackupResponse> recordBackup(Deadline deadline) {
        return EmbeddedPdChange.run(
                () -> driver.recordBackup(driver.clusterId()),
                "the backup may have been recorded",
                deadline);
    }

    @Override
    public CompletableFuture<Long> clusterId(Deadline deadline) {
        return queryPd(deadline, driver::clusterId);
    }

    @Override
    public CompletableFuture<List<PdMemberInfo>> pdMembers(Deadline deadline) {
        return queryPd(
                deadline,
                () ->
                        List.of(
                                new PdMemberInfo(
                                        pd.memberId(),
                                        pd.addresses().addressOf(pd.memberId()),
                                        true,
                                        PdMemberInfo.State.UP,
                                        "",
                                        Optional.of(
                                                ClusterInfoMapper.version(
                                                        pd.options().version())))));
    }

    @Override
    public CompletableFuture<ClusterSettings> settings(Deadline deadline) {
        return queryPd(deadline, () -> SchedulingMapper.settings(driver.scheduling().config()));
    }

    @Override
    public CompletableFuture<List<ActivitySample>> activity(long afterMillis, Deadline deadline) {
        return queryPd(deadline, () -> ClusterInfoMapper.activity(driver.activity(afterMillis)));
    }

    @Override
    public CompletableFuture<List<ClusterEvent>> events(Deadline deadline) {
        return queryPd(deadline, () -> ClusterInfoMapper.events(driver.events()));
    }

    @Override
    public CompletableFuture<List<SchedulerInfo>> schedulers(Deadline deadline) {
        return queryPd(
                deadline, () -> SchedulingMapper.schedulers(driver.scheduling().schedulers()));
    }

    @Override
    public CompletableFuture<List<StoreInfo>> stores(Deadline deadline) {
        return queryPd(
                deadline, () -> driver.stores().stream().map(ClusterInfoMapper::store).toList());
    }

    @Override
    public CompletableFuture<List<RegionInfo>> regions(Deadline deadline) {
        return queryPd(
                deadline,
                () ->
                        driver.scanRegions(KeyRange.ALL, PlacementDriver.MAX_SCAN_REGIONS).stream()
                                .map(ClusterInfoMapper::region)
                                .toList());
    }

    @Override
    public CompletableFuture<SplitRegionResponse> splitRegion(
            Bytes key, boolean autoMerge, Deadline deadline) {
        return changeRange(
                key, region -> node.rangeChanges().split(region, key, autoMerge), deadline);
    }

    @Override
    public CompletableFuture<Region> mergeRegion(
            RegionInfo target, long sourceId, Deadline deadline) {
        return changeRange(
                target.range().startInclusive(),
                region -> {
                    if (region.id().value() != target.id()) {
                        throw new IllegalArgumentException(
                                "region " + Long.toUnsignedString(target.id()) + " does not exist");
                    }
                    return node.rangeChanges().merge(region, sourceId);
                },
                deadline);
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
    <T> CompletableFuture<T> queryPd(Deadline deadline, Supplier<T> query) {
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
    public CompletableFuture<List<String>> unreachablePdMembers(Deadline deadline) {
        return CompletableFuture.completedFuture(List.of());
    }

    @Override
    public CompletableFuture<List<String>> checkWritable(RegionInfo region, Deadline deadline) {
        return retry.run(deadline, () -> confirmWritable(region.range().startInclusive()))
                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .handle((index, error) -> {
                    if (error != null) {
                        throw new UnavailableException(
                                "the embedded store cannot write: "
                                        + Futures.unwrap(error).getMessage());
                    }
                    return List.of();
                });
    }

    /** A region error is retryable, because a split or a merge causes one briefly. */
    private CompletableFuture<Long> confirmWritable(Bytes key) {
        return Futures.started(() -> node.regionOf(key).confirmWritable())
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(
                                Futures.unwrap(error) instanceof RegionException e
                                        ? EmbeddedErrorMapper.ofRegionError(e.error())
                                        : error));
    }

    @Override
    public CompletableFuture<CompactionResult> compactStore(long storeId, Deadline deadline) {
        return stores(deadline)
                .thenApply(stores -> ClusterInfoMapper.requireStore(stores, storeId))
                .thenCompose(unused ->
                        node.compactor()
                                .compact()
                                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                                .handle((result, error) -> {
                                    if (error != null) {
                                        throw compactionFailure(error, deadline);
                                    }
                                    return new CompactionResult(
                                            storeId, result.bytesBefore(), result.bytesAfter());
                                }));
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
