package io.flaredb.pd.metadata;

import io.flaredb.proto.pd.RegionRecovery;
import java.util.List;
import java.util.Map;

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

    public RecoveryState {
        lostStoreIds = List.copyOf(lostStoreIds);
        pending = Map.copyOf(pending);
    }

    public RecoveryState withPending(Map<Long, RegionRecovery> changed) {
        return new RecoveryState(versionBase, lostStoreIds, changed);
    }
}
