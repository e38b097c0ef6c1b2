package io.flaredb.pd;

import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import java.util.function.LongPredicate;

/** Whether a store can be forgotten. */
final class StoreRemoval {
    private StoreRemoval() {}

    /**
     * @param isSilent whether a store was not heard of for long
     * @param isUp whether a store was heard of lately
     * @param isLed whether a region's leader was
     * @throws PlacementDriverException.StoreInUse saying what is to be done first
     */
    static void requireUnused(
            ClusterState state,
            long storeId,
            LongPredicate isSilent,
            LongPredicate isUp,
            LongPredicate isLed) {
        String name = "store " + Long.toUnsignedString(storeId);
        if (!isSilent.test(storeId)) {
            throw new PlacementDriverException.StoreInUse(
                    name
                            + " may still run: stop its server, and try again when it has been"
                            + " silent for ten seconds, while others were heard of");
        }
        state.regionsOn(storeId)
                .map(Region::getId)
                .findFirst()
                .ifPresent(region -> {
                    throw new PlacementDriverException.StoreInUse(
                            "%s holds a replica of region %s: remove that first"
                                    .formatted(name, Long.toUnsignedString(region)));
                });
        state.stores().values().stream()
                .filter(store -> store.replacedBy() == storeId)
                .findFirst()
                .ifPresent(replaced -> {
                    throw new PlacementDriverException.StoreInUse(
                            "%s has taken the place of store %s: remove that first"
                                    .formatted(name, Long.toUnsignedString(replaced.id())));
                });
        // It may have been given a vote there that nobody has told of yet. Where none of the others
        // is left there is nothing to be saved.
        state.regions().values().stream()
                .map(RegionRoute::getRegion)
                .filter(region -> !isLed.test(region.getId()))
                .filter(region ->
                        region.getPeersList().stream().anyMatch(p -> isUp.test(p.getStoreId())))
                .map(Region::getId)
                .findFirst()
                .ifPresent(region -> {
                    throw new PlacementDriverException.StoreInUse(
                            "%s may be needed by region %s, whose leader was not heard of for ten"
                                            .formatted(name, Long.toUnsignedString(region))
                                    + " seconds: see to that first");
                });
    }
}
