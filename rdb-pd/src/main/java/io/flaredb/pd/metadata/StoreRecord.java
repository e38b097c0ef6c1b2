package io.flaredb.pd.metadata;

import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.StoreStats;
import java.util.UUID;

/**
 * The persisted metadata of a registered store.
 *
 * @param id the store ID; unsigned, never 0 and never reused
 * @param uuid the UUID of the store's data directory
 * @param address "host:port"; empty if the store is embedded or another store has taken over the
 *     address
 * @param lastHeartbeatMillis the time of the last heartbeat on the placement driver's clock, in
 *     epoch milliseconds
 * @param stats the statistics from the last heartbeat
 * @param replacedBy the ID of the store that receives this store's peers, or 0
 * @param incarnation identifies the process that registered last, or 0 if not reported
 */
public record StoreRecord(
        long id,
        UUID uuid,
        String address,
        long lastHeartbeatMillis,
        StoreStats stats,
        long replacedBy,
        long incarnation) {

    /** Creates the record of a new store. */
    public StoreRecord(long id, UUID uuid, String address, long lastHeartbeatMillis) {
        this(id, uuid, address, lastHeartbeatMillis, StoreStats.getDefaultInstance(), 0, 0);
    }

    /**
     * Returns the record after a registration. The store has its data, so any pending replacement
     * is cancelled.
     *
     * @param logPosition the reported log position, or 0 if not reported; it decreases only when
     *     data loss was allowed
     */
    public StoreRecord registered(
            String newAddress, long nowMillis, long newIncarnation, long logPosition) {
        StoreStats known =
                logPosition == 0 ? stats : stats.toBuilder().setLogPosition(logPosition).build();
        return new StoreRecord(id, uuid, newAddress, nowMillis, known, 0, newIncarnation);
    }

    /**
     * Returns whether a heartbeat has reported statistics. Registration sets only the log position.
     */
    public boolean hasStats() {
        return !stats.toBuilder()
                .clearLogPosition()
                .build()
                .equals(StoreStats.getDefaultInstance());
    }

    /**
     * Returns the record after a heartbeat. The log position never decreases, because heartbeats
     * can be reordered.
     */
    public StoreRecord withHeartbeat(StoreStats newStats, long nowMillis) {
        long known = stats.getLogPosition();
        StoreStats next =
                Long.compareUnsigned(newStats.getLogPosition(), known) < 0
                        ? newStats.toBuilder().setLogPosition(known).build()
                        : newStats;
        return new StoreRecord(id, uuid, address, nowMillis, next, replacedBy, incarnation);
    }

    /**
     * Returns the record after another store has taken over the address and, optionally, the peers.
     */
    public StoreRecord displaced(long newReplacedBy) {
        return new StoreRecord(
                id, uuid, "", lastHeartbeatMillis, stats, newReplacedBy, incarnation);
    }

    public Store descriptor() {
        return Store.newBuilder().setId(id).setAddress(address).build();
    }
}
