package io.flaredb.client.internal.remote;

import io.flaredb.client.internal.routing.Route;
import io.flaredb.proto.kv.SnapshotNotFound.Reason;
import io.flaredb.proto.meta.Peer;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/** Searches the replicas of a region for one that still has a snapshot. Thread-safe. */
final class PinSearch {
    private final Map<Long, Reason> missing = new HashMap<>(); // by store ID
    private int attempts;

    /** Records a replica's response, and returns whether the snapshot is gone. */
    synchronized boolean recordMissing(Route route, Reason reason) {
        if (reason != Reason.REASON_BEHIND) {
            missing.put(route.storeId(), reason);
        }
        // A single replica may have missed a renewal.
        return Collections.frequency(missing.values(), Reason.REASON_ENDED)
                        > route.region().getPeersCount() / 2
                || candidates(route).isEmpty();
    }

    /** Returns the store to try next. Suspect stores come last. */
    synchronized long nextStore(Route route, Predicate<Long> isSuspect) {
        List<Long> candidates =
                candidates(route).stream().sorted(Comparator.comparing(isSuspect::test)).toList();
        return candidates.isEmpty()
                ? route.storeId()
                : candidates.get(attempts++ % candidates.size());
    }

    private List<Long> candidates(Route route) {
        return route.region().getPeersList().stream()
                .map(Peer::getStoreId)
                .filter(store -> !missing.containsKey(store))
                .toList();
    }
}
