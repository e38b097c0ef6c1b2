package io.flaredb.pd.metadata;

import io.flaredb.proto.pd.RegionRecovery;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The persistent state of unsafe region recoveries.
 *
 * @param versionBase the highest version base that a recovery has used, unsigned; 0 if none
 * @param lostStoreIds the stores that a recovery has banned
 * @param pending the confirmed recoveries that may not have finished, by region ID
 */
public record RecoveryState(
        long versionBase, List<Long> lostStoreIds, Map<Long, RegionRecovery> pending) {
    /** The state of a cluster that has never been recovered. */
    public static final RecoveryState NONE = new RecoveryState(0, List.of(), Map.of());

    /** The maximum size of {@link #lostStoreIds}. */
    public static final int MAX_LOST_STORES = 4_096;

    public RecoveryState {
        lostStoreIds = List.copyOf(lostStoreIds);
        pending = Map.copyOf(pending);
    }

    /**
     * Returns the state with further banned stores and another version base. If the list is full,
     * the oldest IDs are dropped. That does not lift a ban, because the UUIDs of those stores are
     * no longer registered.
     */
    public RecoveryState withBanned(Collection<Long> storeIds, long newVersionBase) {
        List<Long> all =
                Stream.concat(lostStoreIds.stream(), storeIds.stream()).distinct().toList();
        return new RecoveryState(
                newVersionBase,
                all.subList(Math.max(0, all.size() - MAX_LOST_STORES), all.size()),
                pending);
    }

    public RecoveryState withPending(Map<Long, RegionRecovery> changed) {
        return new RecoveryState(versionBase, lostStoreIds, changed);
    }
}
