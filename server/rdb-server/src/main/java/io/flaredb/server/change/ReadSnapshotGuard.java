package io.flaredb.server.change;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Multimaps;
import com.google.common.collect.SetMultimap;
import com.google.common.collect.Sets;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.control.ChangeRejectedException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * Postpones a scheduler's step while it would leave an open read snapshot on a minority of a
 * region's replicas. A new replica has no earlier snapshot, and a merge keeps one only where both
 * regions have it.
 *
 * <p>The checks fail with {@link ChangeRejectedException}. A store that does not respond counts as
 * having no snapshots.
 */
final class ReadSnapshotGuard {
    private final StoreAdminClient stores;

    ReadSnapshotGuard(StoreAdminClient stores) {
        this.stores = stores;
    }

    CompletableFuture<?> checkRemoval(Region region, List<Peer> alive, Peer removed) {
        int minority = (region.getPeersCount() - 1) / 2;
        return holders(region.getId(), alive)
                .thenAccept(holders -> {
                    for (Collection<Long> storeIds : holders.asMap().values()) {
                        if (storeIds.contains(removed.getStoreId())
                                && storeIds.size() - 1 <= minority) {
                            throw postponed();
                        }
                    }
                });
    }

    CompletableFuture<?> checkMerge(Region target, long sourceId) {
        return holders(target.getId(), target.getPeersList())
                .thenAcceptBoth(
                        holders(sourceId, target.getPeersList()),
                        (left, right) -> {
                            for (long timestamp :
                                    Sets.intersection(left.keySet(), right.keySet())) {
                                Set<Long> kept =
                                        Sets.intersection(
                                                left.get(timestamp), right.get(timestamp));
                                if (kept.size() <= target.getPeersCount() / 2) {
                                    throw postponed();
                                }
                            }
                        });
    }

    /** Returns the IDs of the stores that have each snapshot. */
    private CompletableFuture<SetMultimap<Long, Long>> holders(long regionId, List<Peer> peers) {
        SetMultimap<Long, Long> holders = Multimaps.synchronizedSetMultimap(HashMultimap.create());
        List<CompletableFuture<?>> queries = new ArrayList<>();
        for (Peer peer : peers) {
            Consumer<Long> add = timestamp -> holders.put(timestamp, peer.getStoreId());
            queries.add(
                    stores.membership(peer.getStoreId(), regionId)
                            .thenAccept(view -> view.getReadSnapshotsList().forEach(add)));
        }
        return CompletableFuture.allOf(queries.toArray(CompletableFuture<?>[]::new))
                .handle((_, _) -> holders);
    }

    private static RuntimeException postponed() {
        return new ChangeRejectedException(
                "waiting for the end of a backup or read snapshot that needs the current replicas");
    }
}
