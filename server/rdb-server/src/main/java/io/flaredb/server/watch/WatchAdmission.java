package io.flaredb.server.watch;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.server.request.RequestFailure;
import io.grpc.Status;
import io.grpc.StatusException;
import java.util.HashMap;
import java.util.Map;

/**
 * Decides whether a caller may watch a range, from its permissions and from the limits on the
 * number of watches. It records denials in the audit log. Never blocks. Thread-safe.
 */
public final class WatchAdmission {
    private static final String RPC = "WatchRegion";

    private final AccessControl access;
    private final WatchLimits limits;
    private final Map<String, Integer> countByUser = new HashMap<>(); // guarded by this
    private int count; // guarded by this

    public WatchAdmission(AccessControl access, WatchLimits limits) {
        this.access = access;
        this.limits = limits;
    }

    /** Returns the user for whom a node watches, or else the sender. */
    CallerIdentity identify(CallerIdentity sender, RegionContext target) {
        try {
            return access.onBehalfOf(sender, target.getOnBehalfOf(), target.getOnBehalfOfTokenId());
        } catch (StatusException e) {
            throw deny(RPC, sender, e.getStatus());
        }
    }

    /** Checks the read permission for a whole range under the current policy. */
    void authorize(CallerIdentity caller, KeyRange range) {
        authorize(RPC, caller, range);
    }

    /** Checks the same permission for the RPC with the given name. */
    public void authorize(String rpc, CallerIdentity caller, KeyRange range) {
        try {
            if (!access.isEnabled() || access.privilegesOf(caller).allows(KeyAccess.READ, range)) {
                return;
            }
        } catch (StatusException e) {
            throw deny(rpc, caller, e.getStatus());
        }
        throw deny(
                rpc,
                caller,
                Status.PERMISSION_DENIED.withDescription(
                        "%s needs the read permission for all keys from %s to %s; ask an administrator for a role with that access"
                                .formatted(
                                        caller,
                                        range.startInclusive().isEmpty()
                                                ? "the start"
                                                : range.startInclusive(),
                                        range.endExclusive().isEmpty()
                                                ? "the end"
                                                : range.endExclusive())));
    }

    private WatchRejectedException deny(String rpc, CallerIdentity caller, Status status) {
        access.audit().denied(caller, rpc, status);
        return new WatchRejectedException(
                RequestFailure.Code.valueOf(status.getCode().name()),
                String.valueOf(status.getDescription()));
    }

    /** Counts a watch until it is {@link #release released}. */
    public synchronized void acquire(CallerIdentity caller, KeyRange range) {
        int slots = slotsOf(range);
        if (count + slots > limits.maxWatches()) {
            throw tooMany("the store has " + count);
        }
        if (caller.kind() == CallerIdentity.Kind.USER) {
            int own = countByUser.getOrDefault(caller.name(), 0);
            if (own + slots > limits.maxWatchesPerUser()) {
                throw tooMany("user %s has %d on the store".formatted(caller.name(), own));
            }
            countByUser.put(caller.name(), own + slots);
        }
        count += slots;
    }

    private int slotsOf(KeyRange range) {
        return limits.slotsOf(range.startInclusive().size() + range.endExclusive().size());
    }

    private static WatchRejectedException tooMany(String usage) {
        return new WatchRejectedException(
                RequestFailure.Code.FAILED_PRECONDITION,
                "too many watches: %s, and this one would exceed the maximum; close unused watches, watch a prefix instead of many keys, or raise --max-watches"
                        .formatted(usage));
    }

    public synchronized void release(CallerIdentity caller, KeyRange range) {
        int slots = slotsOf(range);
        count -= slots;
        if (caller.kind() == CallerIdentity.Kind.USER) {
            countByUser.computeIfPresent(
                    caller.name(), (unused, own) -> own == slots ? null : own - slots);
        }
    }

    synchronized int count() {
        return count;
    }
}
