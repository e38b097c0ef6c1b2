package io.flaredb.server.cluster;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.LeaseScreen;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KeyDeletion;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseEnded;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.NotApplied;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * Executes a forwarded lease request through the {@link LeaseScreen}.
 *
 * <p>A grant moves to its {@linkplain AlignedLeaseIds aligned} prefix. Another attempt of it may
 * have kept the prefix, as before an upgrade, and must not grant a second lease. Its request ID is
 * therefore resolved first, in all other regions that the first byte can select.
 */
final class ScreenedRequest {
    private final KvSender kv;
    private final Deadline deadline;
    private final PageLimit allowance;
    private final Timer timer;
    private final ForwardedRequest forwarded;
    private final LeaseScreen screen;

    ScreenedRequest(KvSender kv, Deadline deadline, PageLimit allowance, Timer timer) {
        this.kv = kv;
        this.deadline = deadline;
        this.allowance = allowance;
        this.timer = timer;
        this.forwarded = new ForwardedRequest(kv, deadline, allowance, timer);
        this.screen = new LeaseScreen(kv, deadline);
    }

    @SuppressWarnings("unchecked") // the type of a request determines the type of its response
    <Q, R> CompletableFuture<R> start(KvMethod<Q, R> method, Q request) {
        CompletableFuture<?> response =
                switch (request) {
                    case LeaseGrantRequest grant -> grant(grant);
                    case LeaseGetRequest get -> get(get);
                    case LeaseKeepAliveRequest renewal -> renew(renewal);
                    case LeaseRevokeRequest revoke -> revoke(revoke);
                    case ResolveWriteRequest resolve ->
                            resolve(toBytes(resolve.getKey()), resolve.getRequestId());
                    default ->
                            throw new IllegalArgumentException(method + " is not a lease request");
                };
        return (CompletableFuture<R>) response;
    }

    private CompletableFuture<LeaseGetResponse> get(LeaseGetRequest request) {
        List<Bytes> ids = request.getLeaseIdsList().stream().map(KvMessageMapper::toBytes).toList();
        return screen.get(ids, request.getWithKeyRanges())
                .thenApply(found -> LeaseGetResponse.newBuilder().addAllLeases(found).build());
    }

    private CompletableFuture<LeaseKeepAliveResponse> renew(LeaseKeepAliveRequest request) {
        return new ForwardedRenewal(request).send(screen::keepAlive, deadline, timer);
    }

    private CompletableFuture<LeaseGrantResponse> grant(LeaseGrantRequest request) {
        Bytes prefix = ForwardedRequest.idPrefix(request);
        Bytes aligned = AlignedLeaseIds.align(prefix);
        var grant = request.toBuilder().setIdPrefix(toProto(aligned)).build();
        if (request.getRequestId().equals(RequestId.getDefaultInstance())) {
            return forwarded.start(KvMethod.LEASE_GRANT, grant);
        }
        Predicate<KeyRange> isOther = region -> !region.contains(aligned);
        var granted =
                screen.keysOfRegions(prefix, isOther)
                        .thenCompose(others -> {
                            // The region of the prefix must either be fenced or receive the grant.
                            ForwardedRequest last =
                                    others.contains(prefix)
                                            ? forwarded
                                            : onlyTo(region -> region.contains(prefix));
                            return resolveIn(onlyTo(isOther), others, request.getRequestId())
                                    .thenCompose(earlier ->
                                            earlier.hasLeaseGrant()
                                                    ? CompletableFuture.completedFuture(
                                                            earlier.getLeaseGrant())
                                                    : last.start(KvMethod.LEASE_GRANT, grant));
                        });
        return granted.exceptionallyCompose(failure ->
                Futures.unwrap(failure) instanceof CrossRegionException
                        ? grant(request)
                        : CompletableFuture.failedFuture(failure));
    }

    /**
     * Fails a request with {@link CrossRegionException} if a split or a merge has outdated its
     * plan.
     */
    private ForwardedRequest onlyTo(Predicate<KeyRange> isExpected) {
        UnaryOperator<RegionRef> check =
                region -> {
                    if (!isExpected.test(region.range())) {
                        throw new CrossRegionException(region);
                    }
                    return region;
                };
        return new ForwardedRequest(new ContextSender(kv, check), deadline, allowance, timer);
    }

    private CompletableFuture<LeaseRevokeResponse> revoke(LeaseRevokeRequest request) {
        Bytes id = toBytes(request.getLeaseId());
        return screen.rejects(id)
                .thenCompose(rejected ->
                        rejected
                                ? revokeEnded(id, request)
                                : forwarded.start(KvMethod.LEASE_REVOKE, request));
    }

    /** An earlier attempt of the request may have ended the lease. */
    private CompletableFuture<LeaseRevokeResponse> revokeEnded(
            Bytes id, LeaseRevokeRequest request) {
        CompletableFuture<Boolean> wasApplied =
                request.getRequestId().equals(RequestId.getDefaultInstance())
                        ? CompletableFuture.completedFuture(false)
                        : resolve(id, request.getRequestId())
                                .thenApply(ResolveWriteResponse::hasWritten);
        return wasApplied.thenCompose(applied -> {
            var response =
                    applied
                            ? LeaseRevokeResponse.getDefaultInstance()
                            : LeaseRevokeResponse.newBuilder()
                                    .setLeaseEnded(LeaseEnded.getDefaultInstance())
                                    .build();
            var leases = new LeaseRequests(kv, deadline);
            return KvMethod.isInGap(request.getContext())
                    ? CompletableFuture.completedFuture(response)
                    : Futures.thenReturn(
                            leases.release(id, KeyRange.ALL),
                            response.toBuilder()
                                    .setKeyDeletion(KeyDeletion.KEY_DELETION_FINISHED)
                                    .build());
        });
    }

    /**
     * Resolves the write of a prefix or a lease ID, in every region that its first byte can select.
     */
    private CompletableFuture<ResolveWriteResponse> resolve(Bytes key, RequestId id) {
        return screen.keysOfRegions(key, _ -> true)
                .thenCompose(keys -> {
                    // The cached routes may lack a split between the two.
                    var withAligned =
                            Stream.concat(keys.stream(), Stream.of(AlignedLeaseIds.align(key)));
                    return resolveIn(forwarded, withAligned.toList(), id);
                });
    }

    /**
     * Fences a request ID in the regions of some keys. If one of them has an outcome, it is the
     * result even if the others fail.
     */
    private static CompletableFuture<ResolveWriteResponse> resolveIn(
            ForwardedRequest sender, List<Bytes> keys, RequestId id) {
        CompletableFuture<ResolveWriteResponse> result = new CompletableFuture<>();
        var request = ResolveWriteRequest.newBuilder().setRequestId(id).setLease(true);
        var fenced =
                ResolveWriteResponse.newBuilder()
                        .setNotApplied(NotApplied.getDefaultInstance())
                        .build();
        Function<Bytes, CompletableFuture<?>> resolve =
                key ->
                        sender.start(KvMethod.RESOLVE_WRITE, request.setKey(toProto(key)).build())
                                .thenAccept(outcome -> {
                                    if (!outcome.hasNotApplied()) {
                                        result.complete(outcome);
                                    }
                                });
        Futures.forEach(keys, resolve)
                .whenComplete((_, error) -> Futures.complete(result, fenced, error));
        return result;
    }
}
