package io.flaredb.pd.schedule;

import io.flaredb.proto.pd.StoreState;

/**
 * A store as the schedulers see it.
 *
 * @param zone the value of the store's zone label. A store with an empty zone shares a zone with no
 *     other store.
 * @param writable false if the store rejects writes, for example because its disk is nearly full
 * @param decommissioning whether an operator has asked to drain the store
 * @param successor the store that finally took over this store's address, or 0
 * @param flapping whether the store has reconnected several times recently. Such a store receives a
 *     replica only to restore the replica count, and receives no leaders for balance.
 */
public record StoreView(
        long id,
        StoreState liveness,
        String zone,
        boolean writable,
        boolean decommissioning,
        long successor,
        boolean flapping,
        DiskUsage disk) {
    /** Returns the view of a store that is not registered, and therefore down. */
    public static StoreView unregistered(long id) {
        return new StoreView(
                id, StoreState.STORE_STATE_DOWN, "", false, false, 0, false, new DiskUsage(0, 0));
    }

    boolean isUp() {
        return liveness == StoreState.STORE_STATE_UP;
    }

    /** Tests whether the store may receive replicas and leaders. */
    public boolean canReceive() {
        return isUp() && writable && !decommissioning;
    }
}
