package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;

/** Checks that a request comes from the process that is currently registered as its store. */
final class StoreChecks {
    private static final String DISPLACED_STORE_HINT =
            "another store took over the address while this store was down; restart this store at a different address";

    private static final String DUPLICATE_STORE_HINT =
            "one process is using a copy of the other's data directory; stop one of them";

    private StoreChecks() {}

    static StoreRecord requireActive(ClusterState state, long id) {
        if (state.wasRemoved(id)) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s was removed; its data directory cannot be used again"
                            .formatted(Long.toUnsignedString(id)));
        }
        StoreRecord store = state.requireStore(id);
        StoreRecord successor = state.stores().get(store.replacedBy());
        if (successor != null) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s missed its heartbeats and was replaced by store %s%s"
                                    .formatted(
                                            Long.toUnsignedString(id),
                                            Long.toUnsignedString(successor.id()),
                                            successor.address().isEmpty()
                                                    ? ""
                                                    : " at " + successor.address())
                            + "; restart it at a different address and keep its data directory");
        }
        return store;
    }

    static void requireAddress(StoreRecord store, String address) {
        if (address.isEmpty() || address.equals(store.address())) {
            return;
        }
        String current = store.address().isEmpty() ? "no address" : store.address();
        String hint = store.address().isEmpty() ? DISPLACED_STORE_HINT : DUPLICATE_STORE_HINT;
        throw new PlacementDriverException.AddressTaken(
                "store %s is now registered at %s, not at %s: %s"
                        .formatted(Long.toUnsignedString(store.id()), current, address, hint));
    }

    /** No RPC returns the incarnation, so only the process that registered the store knows it. */
    static void requireIncarnation(StoreRecord store, long incarnation) {
        if (store.status().getIncarnation() != incarnation) {
            throw new PlacementDriverException.AddressTaken(
                    "store %s is also running in another process: %s"
                            .formatted(Long.toUnsignedString(store.id()), DUPLICATE_STORE_HINT));
        }
    }
}
