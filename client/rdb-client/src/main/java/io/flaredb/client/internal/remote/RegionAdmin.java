package io.flaredb.client.internal.remote;

import static io.flaredb.client.internal.concurrent.AdminThreads.join;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.client.internal.remote.StoreMethod.Effect;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.AddPeerRequest;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.ComputeHashRequest;
import io.flaredb.proto.region.ComputeHashResponse;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.MergeRegionRequest;
import io.flaredb.proto.region.RemovePeerRequest;
import io.flaredb.proto.region.SplitRegionRequest;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.proto.region.TransferLeaderRequest;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Executes splits, merges, membership changes, leadership transfers and consistency checks through
 * a region's leader. Methods block, except {@link #split}. Thread-safe.
 */
public final class RegionAdmin {
    /** The time limit for finding a leader that starts a consistency check. */
    private static final Duration CHECK_START_TIMEOUT = Duration.ofSeconds(10);

    /** The time limit for retrying a replica that is unreachable or not ready. */
    private static final Duration REPLICA_RETRY_TIMEOUT = Duration.ofSeconds(2);

    private final RegionRequestSender regions;
    private final RegionLocator locator;
    private final StoreRpcClient stores;
    private final RetryLoop retry;

    RegionAdmin(RegionLocator locator, StoreRpcClient stores, RetryLoop retry) {
        this.regions = new RegionRequestSender(locator, stores, retry, /* staleReads= */ false);
        this.locator = locator;
        this.stores = stores;
        this.retry = retry;
    }

    public void transferLeader(long regionId, long storeId, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getTransferLeaderMethod(),
                        Effect.CHANGE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        change(
                regionId,
                method,
                context ->
                        TransferLeaderRequest.newBuilder()
                                .setContext(context)
                                .setStoreId(storeId)
                                .build(),
                deadline);
    }

    public void addPeer(long regionId, long storeId, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getAddPeerMethod(),
                        Effect.CHANGE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        change(
                regionId,
                method,
                context ->
                        AddPeerRequest.newBuilder().setContext(context).setStoreId(storeId).build(),
                deadline);
    }

    public void removePeer(long regionId, long storeId, boolean force, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getRemovePeerMethod(),
                        Effect.CHANGE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        change(
                regionId,
                method,
                context ->
                        RemovePeerRequest.newBuilder()
                                .setContext(context)
                                .setStoreId(storeId)
                                .setForce(force)
                                .build(),
                deadline);
    }

    Region merge(long targetId, long sourceId, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getMergeRegionMethod(),
                        Effect.CHANGE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        return change(
                        targetId,
                        method,
                        context ->
                                MergeRegionRequest.newBuilder()
                                        .setContext(context)
                                        .setSourceRegionId(sourceId)
                                        .build(),
                        deadline)
                .getRegion();
    }

    @CanIgnoreReturnValue
    private <Q, R> R change(
            long regionId,
            StoreMethod<Q, R> method,
            Function<RegionContext, Q> request,
            Deadline deadline) {
        return join(regions.sendByRegionId(regionId, method, request, deadline));
    }

    CompletableFuture<SplitRegionResponse> split(Bytes key, boolean autoMerge, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getSplitRegionMethod(),
                        Effect.CHANGE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        return regions.sendByKey(
                key,
                method,
                context ->
                        SplitRegionRequest.newBuilder()
                                .setContext(context)
                                .setKey(toProto(key))
                                .setAutoMerge(autoMerge)
                                .build(),
                deadline);
    }

    List<String> checkWritable(RegionInfo region, Deadline deadline) {
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getCheckWritableMethod(),
                        Effect.NONE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        Supplier<CompletableFuture<Route>> lookup =
                () -> locator.findListed(region.id(), region.range().startInclusive(), deadline);
        Function<RegionContext, CheckWritableRequest> request =
                context -> CheckWritableRequest.newBuilder().setContext(context).build();
        return join(regions.sendTo(lookup, method, request, deadline)).getWarningsList();
    }

    public ConsistencyReport checkRegion(long regionId, Deadline deadline) {
        // A duplicate check is harmless.
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getComputeHashMethod(),
                        Effect.NONE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        Function<RegionContext, ComputeHashRequest> request =
                context -> ComputeHashRequest.newBuilder().setContext(context).build();
        Deadline startDeadline = deadline.atMost(CHECK_START_TIMEOUT);
        var started = join(regions.sendByRegionId(regionId, method, request, startDeadline));

        // Stop early, so that one unresponsive replica does not discard the other results.
        Deadline replicaDeadline =
                Deadline.after(Duration.ofNanos(deadline.remainingNanos() / 10 * 9));
        List<Checksum> checksums =
                AdminThreads.mapAll(
                        started.getRegion().getPeersList(),
                        peer -> fetchChecksum(started, peer, replicaDeadline));
        long index =
                checksums.stream()
                        .flatMap(checksum -> Stream.ofNullable(checksum.response()))
                        .mapToLong(GetHashResponse::getIndex)
                        .findFirst()
                        .orElse(0);
        return new ConsistencyReport(
                started.getRegion().getId(),
                index,
                checksums.stream().map(checksum -> checksum.at(index)).toList());
    }

    private Checksum fetchChecksum(ComputeHashResponse started, Peer peer, Deadline deadline) {
        try {
            // The shorter deadline limits retries, not a single attempt.
            var response =
                    retry.call(
                            deadline.atMost(REPLICA_RETRY_TIMEOUT),
                            () -> fetchChecksumOnce(started, peer, deadline));
            return new Checksum(peer.getStoreId(), response, "");
        } catch (RuntimeException e) {
            return new Checksum(peer.getStoreId(), null, reason(e));
        }
    }

    private GetHashResponse fetchChecksumOnce(
            ComputeHashResponse started, Peer peer, Deadline deadline) {
        Route route = join(locator.replica(started.getRegion(), peer.getStoreId(), deadline));
        var method =
                StoreMethod.of(
                        FlareRegionGrpc.getGetHashMethod(),
                        Effect.NONE,
                        r -> r.hasRegionError(),
                        r -> r.getRegionError());
        var request =
                GetHashRequest.newBuilder()
                        .setContext(route.context())
                        .setCheckId(started.getCheckId())
                        .setPeer(peer);
        return join(stores.sendToReplica(route, method, request.build(), deadline));
    }

    private static String reason(RuntimeException cause) {
        if (cause instanceof UnavailableException
                && cause.getCause() instanceof RetryableException last) {
            return String.valueOf(last.getMessage()); // omit the retry duration
        }
        return cause instanceof FlareDbException known ? known.getMessage() : cause.toString();
    }

    /** The response of a replica, or the reason why there is none. */
    private record Checksum(long storeId, @Nullable GetHashResponse response, String failure) {
        ConsistencyReport.Replica at(long index) {
            if (response == null) {
                return new ConsistencyReport.Missing(storeId, failure);
            }
            return response.getIndex() == index
                    ? new ConsistencyReport.Computed(
                            storeId,
                            response.getChecksum(),
                            response.getRawKeys(),
                            response.getCasKeys())
                    : new ConsistencyReport.Missing(
                            storeId,
                            "computed its checksum at log index "
                                    + Long.toUnsignedString(response.getIndex())
                                    + ", but another replica used index "
                                    + Long.toUnsignedString(index));
        }
    }
}
