package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Maps;
import com.google.common.collect.SetMultimap;
import com.google.common.collect.Sets;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.control.ChangeRejectedException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Postpones a scheduler's step while it would leave an open read snapshot on a minority of a
 * region's replicas. A new replica has no earlier snapshot, and a merge keeps one only where both
 * regions have it.
 *
 * <p>The checks run in a procedure, and throw {@link ChangeRejectedException}. A store that does
 * not respond counts as having no snapshots.
 */
final class ReadSnapshotGuard {
    private final StoreAdminClient stores;

    ReadSnapshotGuard(StoreAdminClient stores) {
        this.stores = stores;
    }

    void checkRemoval(Region region, List<Peer> alive, Peer removed) {
        int minority = (region.getPeersCount() - 1) / 2;
        for (Collection<Long> storeIds : holders(query(region.getId(), alive)).asMap().values()) {
            if (storeIds.contains(removed.getStoreId()) && storeIds.size() - 1 <= minority) {
                throw postponed();
            }
        }
    }

    void checkMerge(Region target, long sourceId) {
        var targetViews = query(target.getId(), target.getPeersList());
        var sourceViews = query(sourceId, target.getPeersList());
        SetMultimap<Long, Long> left = holders(targetViews);
        SetMultimap<Long, Long> right = holders(sourceViews);
        for (long timestamp : Sets.intersection(left.keySet(), right.keySet())) {
            Set<Long> kept = Sets.intersection(left.get(timestamp), right.get(timestamp));
            if (kept.size() <= target.getPeersCount() / 2) {
                throw postponed();
            }
        }
    }

    private Map<Peer, CompletableFuture<GetMembershipResponse>> query(
            long regionId, List<Peer> peers) {
        return Maps.toMap(peers, peer -> stores.membership(peer.getStoreId(), regionId));
    }

    /** Returns the IDs of the stores that have each snapshot. */
    private static SetMultimap<Long, Long> holders(
            Map<Peer, CompletableFuture<GetMembershipResponse>> views) {
        await("CHECKING_SNAPSHOTS", Futures.settled(Futures.forEach(views.values(), view -> view)));
        SetMultimap<Long, Long> holders = HashMultimap.create();
        views.forEach((peer, view) -> {
            if (Futures.hasSucceeded(view)) {
                view.resultNow()
                        .getReadSnapshotsList()
                        .forEach(timestamp -> holders.put(timestamp, peer.getStoreId()));
            }
        });
        return holders;
    }

    private static RuntimeException postponed() {
        return new ChangeRejectedException(
                "waiting for the end of a backup or read snapshot that needs the current replicas");
    }
}
