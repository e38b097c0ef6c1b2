package io.flaredb.server.watch;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.KvAuthorizer;
import io.flaredb.server.request.RequestDeniedException;
import io.grpc.Status;

/**
 * Decides whether a caller may watch a range, from its permissions and from the limits on the
 * number of watches. It records denials in the audit log. Never blocks. Thread-safe.
 */
public final class WatchAdmission {
    private static final String RPC = "WatchRegion";

    private final KvAuthorizer authorizer;
    private final WatchLimits limits;
    private final Multiset<String> countByUser = HashMultiset.create(); // guarded by this
    private int count; // guarded by this

    public WatchAdmission(AccessControl access, WatchLimits limits) {
        this.authorizer = new KvAuthorizer(access);
        this.limits = limits;
    }

    /** Returns the user for whom a node watches, or else the sender. */
    CallerIdentity identify(CallerIdentity sender, RegionContext target) {
        return authorizer.onBehalfOf(RPC, sender, target);
    }

    /** Checks the read permission for a whole range under the current policy. */
    void authorize(CallerIdentity caller, KeyRange range) {
        authorize(RPC, caller, range);
    }

    /** Checks the same permission for the RPC with the given name. */
    public void authorize(String rpc, CallerIdentity caller, KeyRange range) {
        authorizer.requireRead(rpc, caller, range);
    }

    /** Counts a watch until it is {@link #release released}. */
    public synchronized void acquire(CallerIdentity caller, KeyRange range) {
        int slots = slotsOf(range);
        if (count + slots > limits.maxWatches()) {
            throw tooMany("the store has " + count);
        }
        if (caller.kind() == CallerIdentity.Kind.USER) {
            int own = countByUser.count(caller.name());
            if (own + slots > limits.maxWatchesPerUser()) {
                throw tooMany("user %s has %d on the store".formatted(caller.name(), own));
            }
            countByUser.add(caller.name(), slots);
        }
        count += slots;
    }

    private int slotsOf(KeyRange range) {
        return limits.slotsOf(range.startInclusive().size() + range.endExclusive().size());
    }

    private static RequestDeniedException tooMany(String usage) {
        return new RequestDeniedException(
                Status.FAILED_PRECONDITION.withDescription(
                        "too many watches: %s, and this one would exceed the maximum; close unused watches, watch a prefix instead of many keys, or raise --max-watches"
                                .formatted(usage)));
    }

    public synchronized void release(CallerIdentity caller, KeyRange range) {
        int slots = slotsOf(range);
        count -= slots;
        if (caller.kind() == CallerIdentity.Kind.USER) {
            countByUser.remove(caller.name(), slots);
        }
    }

    synchronized int count() {
        return count;
    }
}
