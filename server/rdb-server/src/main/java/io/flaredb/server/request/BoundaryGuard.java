package io.flaredb.server.request;

import static io.flaredb.rpc.bytes.ByteStrings.toBytes;
import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.AlignedLeaseIds;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.KeyNotInRegion;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.RawBatchPutRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import java.util.List;

/**
 * Keeps the key-value requests of one sender from revealing the boundaries that its {@link
 * BoundaryMask} hides. A node that forwards a request is its sender, and sees all boundaries.
 */
final class BoundaryGuard {
    private final RegionRouter router;
    private final KvAuthorizer authorizer;
    private final ClusterVersion version;
    private final CallerIdentity sender;

    BoundaryGuard(
            RegionRouter router,
            KvAuthorizer authorizer,
            ClusterVersion version,
            CallerIdentity sender) {
        this.router = router;
        this.authorizer = authorizer;
        this.version = version;
        this.sender = sender;
    }

    enum Path {
        IN_REGION,
        FORWARDED,
        /** See {@link RequestForwarder#forwardScreened}. */
        SCREENED
    }

    /** How to execute a request, and the request to execute in its place. */
    record Plan<Q>(Path path, Q request) {}

    /**
     * Plans an authorized request, so that no key selects its region that the sender may neither
     * read nor write. By bisection, the sender could otherwise find a boundary from anything that
     * depends on the region.
     *
     * @throws RegionException KeyNotInRegion, if the sender has cached a gap and has since been
     *     granted a key in it
     * @throws RequestDeniedException if the request has no meaning without such a key
     */
    <Q> Plan<Q> plan(KvMethod<Q, ?> method, Q request, RegionContext target, KeyScope scope) {
        List<Bytes> keys = routingKeys(request, scope);
        if (KvMethod.isInGap(target)) {
            rejectIfVisible(keys.isEmpty() ? scope.firstKey() : keys.getFirst());
        }
        Path direct = target.getRegionId() == 0 ? Path.FORWARDED : Path.IN_REGION;
        Privileges privileges = privileges();
        if (privileges.allows(KeyAccess.READ, KeyRange.ALL)) {
            // The user may have had fewer permissions when it sent the grant.
            boolean mayHaveMoved =
                    sender.kind() == CallerIdentity.Kind.USER && resolvesUnalignedGrant(request);
            return new Plan<>(mayHaveMoved ? Path.SCREENED : direct, request);
        }
        List<Bytes> hidden = keys.stream().filter(key -> !isRoutable(key, target)).toList();
        if (isTransaction(request, scope)) {
            for (Bytes key : hidden) {
                if (!privileges.allows(KeyAccess.WRITE, key)) {
                    throw authorizer.forbid(
                            method.logName(request),
                            sender,
                            "needs a permission for the key %s".formatted(key));
                }
            }
        }
        Path path = hidden.isEmpty() ? direct : Path.FORWARDED;
        Q coarse =
                switch (request) {
                    case SnapshotOpenRequest _, SnapshotUpdateRequest _ ->
                            withWiderRange(method, request);
                    case LeaseKeysRequest _, LeaseReleaseRequest _ when path == Path.FORWARDED ->
                            withWiderRange(method, request);
                    default -> isEmptyRange(scope) ? withWiderRange(method, request) : request;
                };
        if (!coarse.equals(request)) {
            return new Plan<>(Path.FORWARDED, coarse);
        }
        if (path != direct
                && (request instanceof RawBatchPutRequest
                        || request instanceof DeleteRangeRequest)) {
            rejectIfBeyondRoute(scope, target);
            return new Plan<>(Path.IN_REGION, request);
        }
        return new Plan<>(needsScreen(request, hidden) ? Path.SCREENED : path, request);
    }

    private boolean needsScreen(Object request, List<Bytes> hidden) {
        return switch (request) {
            // An older store would not find an aligned grant when it resolves one.
            case LeaseGrantRequest grant ->
                    hasOnlyMaskingNodes() && mustAlign(toBytes(grant.getIdPrefix()));
            case LeaseGetRequest _, LeaseKeepAliveRequest _, LeaseRevokeRequest _ ->
                    hasUnalignedId(hidden);
            case ResolveWriteRequest resolve when resolve.getLease() && !resolve.getCommit() ->
                    resolvesUnalignedGrant(resolve) || hasUnalignedId(hidden);
            default -> false;
        };
    }

    /** Also within a route, because the lease would show where a later split falls. */
    private boolean mustAlign(Bytes prefix) {
        return prefix.isEmpty() || !(AlignedLeaseIds.isAligned(prefix) || mask().isVisible(prefix));
    }

    private static boolean resolvesUnalignedGrant(Object request) {
        return request instanceof ResolveWriteRequest resolve
                && resolve.getLease()
                && !resolve.getCommit()
                && resolve.getKey().size() == ExpiryLimits.LEASE_ID_PREFIX_BYTES
                && !AlignedLeaseIds.isAligned(toBytes(resolve.getKey()));
    }

    /**
     * A client resolves a write that names a region in that region alone, so the store must not
     * divide it. The error makes the client find the gap, once its routes can have one.
     */
    private void rejectIfBeyondRoute(KeyScope scope, RegionContext target) {
        RegionPeer region = router.find(target.getRegionId());
        if (region == null || !hasOnlyMaskingNodes()) {
            return;
        }
        KeyRange route = mask().shrink(region.range());
        if (route.isEmpty() || !scope.isWithin(route)) {
            throw keyNotInRegion(scope.firstKey());
        }
    }

    private boolean hasOnlyMaskingNodes() {
        return version.allows(ClusterVersion.FORMAT_18);
    }

    /** The key that selects the region of these requests has not been authorized. */
    private static boolean isTransaction(Object request, KeyScope scope) {
        return scope instanceof KeyScope.Anchored
                || (request instanceof ResolveWriteRequest resolve && resolve.getCommit());
    }

    /** An empty range is authorized even if its bounds are outside the permitted prefixes. */
    private static boolean isEmptyRange(KeyScope scope) {
        return switch (scope) {
            case KeyScope.WholeRange(var range) -> range.isEmpty();
            case KeyScope.ScanRange(var range, _) -> range.isEmpty();
            default -> false;
        };
    }

    private static boolean hasUnalignedId(List<Bytes> leaseIds) {
        return !leaseIds.stream().allMatch(AlignedLeaseIds::isAligned);
    }

    private <Q> Q withWiderRange(KvMethod<Q, ?> method, Q request) {
        KeyRange range =
                mask().widen(KvRequestValidator.range(method.key(request), method.endKey(request)));
        return method.withRange(
                request, toProto(range.startInclusive()), toProto(range.endExclusive()));
    }

    /** Returns the keys that select the region. The sender need not be able to read them. */
    private static List<Bytes> routingKeys(Object request, KeyScope scope) {
        if (request instanceof ExtensionRequest) { // a region never ends inside a namespace
            return List.of();
        }
        if (request instanceof SnapshotOpenRequest open) {
            return List.of(toBytes(open.getStartKey()));
        }
        if (request instanceof SnapshotUpdateRequest update) {
            return List.of(toBytes(update.getStartKey()));
        }
        return switch (scope) {
            case KeyScope.Keys(var keys) -> keys;
            case KeyScope.Routing(KeyScope.Keys(var keys)) -> keys;
            case KeyScope.Routing _, KeyScope.Anchored _ -> List.of(scope.firstKey());
            case KeyScope.WholeRange(var range) ->
                    List.of(range.startInclusive(), range.endExclusive());
            case KeyScope.ScanRange(var range, _) ->
                    List.of(range.startInclusive(), range.endExclusive());
        };
    }

    private void rejectIfVisible(Bytes key) {
        if (mask().isVisible(key)) {
            throw keyNotInRegion(key);
        }
    }

    private static RegionException keyNotInRegion(Bytes key) {
        var error = KeyNotInRegion.newBuilder().setKey(toProto(key));
        return new RegionException(RegionError.newBuilder().setKeyNotInRegion(error).build());
    }

    private boolean isRoutable(Bytes key, RegionContext target) {
        BoundaryMask mask = mask();
        if (mask.isVisible(key)) {
            return true;
        }
        RegionPeer region = router.find(target.getRegionId());
        return region != null && mask.shrink(region.range()).contains(key);
    }

    /** Adds this store's regions around a key to an error, and shrinks all of its regions. */
    RegionError describe(RegionError error, Bytes key) {
        BoundaryMask mask = mask();
        return mask.shrink(router.withCurrentRegions(error, mask.roundDown(key)));
    }

    /**
     * Moves the resume key of a forwarded LeaseKeys, which can be a boundary, past the keys that
     * the sender may not read.
     */
    @SuppressWarnings("unchecked") // the copy has the type of the response
    <R> R maskForwarded(Object request, R response) {
        if (!(request instanceof LeaseKeysRequest keys
                && response instanceof LeaseKeysResponse page
                && page.hasResumeKey())) {
            return response;
        }
        Bytes resume = mask().roundUp(toBytes(page.getResumeKey()));
        Bytes end = toBytes(keys.getEndKey());
        return (R)
                (end.isEmpty() || resume.compareTo(end) < 0
                                ? page.toBuilder().setResumeKey(toProto(resume))
                                : page.toBuilder().clearResumeKey())
                        .build();
    }

    /** Removes the store and the region of a hidden key from the message of a timeout. */
    <Q> RequestFailure maskForwarded(
            KvMethod<Q, ?> method, Q request, KeyScope scope, RequestFailure failure) {
        boolean hasHiddenKey =
                KvMethod.isInGap(method.context(request))
                        || !routingKeys(request, scope).stream().allMatch(mask()::isVisible);
        return hasHiddenKey && failure.code() == RequestFailure.Code.UNAVAILABLE
                ? new RequestFailure(
                        failure.code(),
                        "a region has not served the request in time; retry, or run 'flaredb cluster health'",
                        failure.cause())
                : failure;
    }

    private BoundaryMask mask() {
        return privileges().boundaryMask();
    }

    private Privileges privileges() {
        return authorizer.privilegesOrNone(sender);
    }
}
