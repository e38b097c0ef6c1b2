package io.flaredb.server.request;

import static io.flaredb.rpc.bytes.ByteStrings.toBytes;
import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.KeyNotInRegion;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import java.util.List;

/**
 * Keeps the key-value requests of one sender from revealing the boundaries that its {@link
 * BoundaryMask} hides. A node that forwards a request is its sender, and sees all boundaries.
 */
record BoundaryGuard(RegionRouter router, KvAuthorizer authorizer, CallerIdentity sender) {

    /**
     * Returns whether to forward an authorized request. The range check of a region would let the
     * sender find a boundary by bisection, so a request is also forwarded if a hidden key selects
     * its region and is outside that region's route.
     *
     * @throws RegionException KeyNotInRegion, if the sender has cached a gap and has since been
     *     granted a key in it
     * @throws RequestDeniedException if the result would depend on the region of a hidden key
     */
    boolean mustForward(String method, Object request, RegionContext target, KeyScope scope) {
        boolean namesRegion = target.getRegionId() != 0;
        List<Bytes> keys = routingKeys(request, scope);
        if (KvMethod.isInGap(target)) {
            rejectIfVisible(keys.isEmpty() ? scope.firstKey() : keys.getFirst());
        }
        Privileges privileges = privileges();
        if (privileges.allows(KeyAccess.READ, KeyRange.ALL)) {
            return !namesRegion;
        }
        for (Bytes key : keys) {
            if (isRoutable(key, target)) {
                continue;
            }
            // A region's sessions would tell the sender whether two keys are in that region. Lease
            // IDs need no permission.
            if ((scope instanceof KeyScope.Anchored
                            || scope instanceof KeyScope.Routing(KeyScope.Keys _))
                    && key.size() > ExpiryLimits.LEASE_ID_BYTES
                    && !privileges.allows(KeyAccess.WRITE, key)) {
                throw authorizer.forbid(
                        method, sender, "needs a permission for the key %s".formatted(key));
            }
            return true;
        }
        return !namesRegion;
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
            // The bounds of an empty range can lie outside the permitted prefixes.
            case KeyScope.WholeRange(var range) ->
                    List.of(range.startInclusive(), range.endExclusive());
            case KeyScope.ScanRange(var range, _) ->
                    List.of(range.startInclusive(), range.endExclusive());
        };
    }

    private void rejectIfVisible(Bytes key) {
        if (mask().isVisible(key)) {
            var error = KeyNotInRegion.newBuilder().setKey(toProto(key));
            throw new RegionException(RegionError.newBuilder().setKeyNotInRegion(error).build());
        }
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
    RequestFailure maskForwarded(Object request, KeyScope scope, RequestFailure failure) {
        boolean hasHiddenKey = !routingKeys(request, scope).stream().allMatch(mask()::isVisible);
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
        return authorizer.access().privilegesOrNone(sender);
    }
}
