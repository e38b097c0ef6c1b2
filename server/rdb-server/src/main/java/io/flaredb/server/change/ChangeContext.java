package io.flaredb.server.change;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * The control state that a store's configuration changes, splits and merges share. Control loop
 * only, unless noted.
 */
public final class ChangeContext {
    public final ControlLoop loop;
    final StoreAdminClient otherStores;
    final Duration electionTimeout;

    /** The peer that each leader is adding. The new peer's store asks for it. */
    final Map<RegionPeer, Peer> joiningPeers = new HashMap<>();

    private final Set<RegionPeer> changing = new HashSet<>();

    public ChangeContext(ControlLoop loop, StoreAdminClient otherStores, Duration electionTimeout) {
        this.loop = loop;
        this.otherStores = otherStores;
        this.electionTimeout = electionTimeout;
    }

    /**
     * Starts a change on the loop, from any thread.
     *
     * @param change must complete on the loop
     * @return fails with NotLeader, or with ServerIsBusy if the region is running another change
     */
    <T> CompletableFuture<T> runExclusively(
            RegionPeer region, Supplier<CompletableFuture<T>> change) {
        return loop.submit(() -> {
            region.checkIsLeader();
            if (!changing.add(region)) {
                throw RegionErrors.serverIsBusy(RejectionReason.CONFLICTING_CHANGE);
            }
            return Futures.always(Futures.started(change), () -> changing.remove(region));
        });
    }

    boolean isChanging(RegionPeer region) {
        return changing.contains(region);
    }
}
