package io.flaredb.client.internal.store;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.operation.LeaseScreen;
import io.flaredb.client.internal.spi.ContextSender;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseEnded;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.ResolveWriteResponse;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * Executes a forwarded lease request through the {@link LeaseScreen}.
 *
 * <p>A grant moves to its {@linkplain AlignedLeaseIds aligned} prefix. Another attempt of it may
 * keep the prefix, as on a store of an earlier release, and must not grant a second lease. Its
 * request ID is therefore resolved first, in all other regions that the first byte can select.
 */
record ScreenedRequest(ForwardedRequest forwarded) {

    private static final LeaseEnded ENDED = LeaseEnded.getDefaultInstance();

    @SuppressWarnings("unchecked") // the type of a request determines the type of its response
    <Q, R> CompletableFuture<R> start(KvMethod<Q, R> method, Q request) {

        CompletableFuture<?> response =
                switch (request) {
                    case LeaseGrantRequest grant -> grant(grant);
                    case LeaseGetRequest get ->
                            screen().get(
                                            get.getLeaseIdsList().stream()
                                                    .map(KvMessageMapper::toBytes)
                                                    .toList())
                                    .thenApply(found ->
                                            LeaseGetResponse.newBuilder()
                                                    .addAllLeases(found)
                                                    .build());
                    case LeaseKeepAliveRequest renewal ->
                            new ForwardedRenewal(renewal)
                                    .send(
                                            screen()::keepAlive,
                                            forwarded.deadline(),
                                            forwarded.timer());
                    case LeaseRevokeRequest revoke -> revoke(revoke);
                    case ResolveWriteRequest resolve
                            when resolve.getKey().size() == ExpiryLimits.LEASE_ID_BYTES ->
                            resolveRevocation(resolve);
                    case ResolveWriteRequest resolve -> resolveGrant(resolve);
                    default ->
                            throw new IllegalArgumentException(method + " is not a lease request");
                };
        return (CompletableFuture<R>) response;
    }

    private CompletableFuture<LeaseGrantResponse> grant(LeaseGrantRequest request) {
        Bytes prefix = ForwardedRequest.idPrefix(request);
        var aligned =
                request.toBuilder().setIdPrefix(toProto(AlignedLeaseIds.align(prefix))).build();
        return request.getRequestId().equals(RequestId.getDefaultInstance())
                ? forwarded.start(KvMethod.LEASE_GRANT, aligned)
                : unlessGranted(
                        prefix,
                        request.getRequestId(),
                        ResolveWriteResponse::getLeaseGrant,
                        sender -> sender.start(KvMethod.LEASE_GRANT, aligned));
    }

    private CompletableFuture<ResolveWriteResponse> resolveGrant(ResolveWriteRequest request) {
        Bytes prefix = toBytes(request.getKey());
        var aligned = request.toBuilder().setKey(toProto(AlignedLeaseIds.align(prefix))).build();
        return unlessGranted(
                prefix,
                request.getRequestId(),
                Function.identity(),
                sender -> sender.start(KvMethod.RESOLVE_WRITE, aligned));
    }

    /** Sends a request to the region of the aligned prefix, unless a neighbor has the grant. */
    private <R> CompletableFuture<R> unlessGranted(
            Bytes prefix,
            RequestId id,
            Function<ResolveWriteResponse, R> granted,
            Function<ForwardedRequest, CompletableFuture<R>> send) {
        return screen().neighborsOf(prefix)
                .thenCompose(keys ->
                        findGrant(keys, id)
                                .thenCompose(earlier ->
                                        earlier.isPresent()
                                                ? CompletableFuture.completedFuture(
                                                        granted.apply(earlier.get()))
                                                : send.apply(
                                                        keys.contains(prefix)
                                                                ? forwarded
                                                                : restrictedToRegionOf(prefix))))
                .exceptionallyCompose(failure ->
                        Futures.unwrap(failure) instanceof CrossRegionException
                                ? unlessGranted(prefix, id, granted, send)
                                : CompletableFuture.failedFuture(failure));
    }

    /** Fences a request ID in the regions of some keys, unless it has granted a lease there. */
    private CompletableFuture<Optional<ResolveWriteResponse>> findGrant(
            List<Bytes> keys, RequestId id) {
        var request = ResolveWriteRequest.newBuilder().setRequestId(id).setLease(true);
        var outcomes =
                keys.stream()
                        .map(key ->
                                forwarded.start(
                                        KvMethod.RESOLVE_WRITE,
                                        request.setKey(toProto(key)).build()))
                        .toList();
        return Futures.forEach(outcomes, outcome -> outcome)
                .thenApply(_ ->
                        outcomes.stream()
                                .map(CompletableFuture::join)
                                .filter(ResolveWriteResponse::hasLeaseGrant)
                                .findAny());
    }

    /** The cached route may predate a split between a prefix and its aligned one. */
    private ForwardedRequest restrictedToRegionOf(Bytes prefix) {

        var kv =
                new ContextSender(
                        forwarded.kv(),
                        region -> {
                            CrossRegionException.check(region, List.of(prefix));
                            return region;
                        });
        return new ForwardedRequest(
                kv, forwarded.deadline(), forwarded.allowance(), forwarded.timer());
    }

    private CompletableFuture<LeaseRevokeResponse> revoke(LeaseRevokeRequest request) {
        Bytes id = toBytes(request.getLeaseId());
        var ended = LeaseRevokeResponse.newBuilder().setLeaseEnded(ENDED).build();
        return screen().rejects(id)
                .thenCompose(rejected -> {
                    if (!rejected) {
                        return forwarded.start(KvMethod.LEASE_REVOKE, request);
                    }
                    return KvMethod.isInGap(request.getContext())
                            ? CompletableFuture.completedFuture(ended)
                            : Futures.thenReturn(
                                    new LeaseRequests(forwarded.kv(), forwarded.deadline())
                                            .release(id, KeyRange.ALL),
                                    ended);
                });
    }

    /** A revocation needs no fence once its lease has ended. */
    private CompletableFuture<ResolveWriteResponse> resolveRevocation(ResolveWriteRequest request) {
        var ended = ResolveWriteResponse.newBuilder().setLeaseEnded(ENDED).build();
        return screen().rejects(toBytes(request.getKey()))
                .thenCompose(rejected ->
                        rejected
                                ? CompletableFuture.completedFuture(ended)
                                : forwarded.start(KvMethod.RESOLVE_WRITE, request));
    }

    private LeaseScreen screen() {
        return new LeaseScreen(forwarded.kv(), forwarded.deadline());
    }
}
