package io.flaredb.pd.metadata;

import com.google.common.collect.Iterables;
import com.google.common.primitives.UnsignedLongs;
import io.flaredb.proto.label.StoreLabels;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.proto.pd.StoreStatus;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * The persisted metadata of a registered store.
 *
 * @param uuid the UUID of the store's data directory
 * @param status without {@code state} and {@code rates}. It has the statistics of the last
 *     persisted heartbeat, and the incarnation, which no RPC may return
 */
public record StoreRecord(UUID uuid, StoreStatus status) {
    private static final int MAX_REGISTRATIONS = 32;

    /** Creates the record of a new store. */
    public StoreRecord(long id, UUID uuid, String address, long lastHeartbeatMillis) {
        this(
                uuid,
                StoreStatus.newBuilder()
                        .setStore(Store.newBuilder().setId(id).setAddress(address))
                        .setLastHeartbeatMs(lastHeartbeatMillis)
                        .setLifecycle(StoreLifecycle.STORE_LIFECYCLE_ACTIVE)
                        .build());
    }

    /** Returns the store ID, which is unsigned, never 0 and never reused. */
    public long id() {
        return status.getStore().getId();
    }

    /** Returns "host:port", or an empty string if the store is embedded or has lost its address. */
    public String address() {
        return status.getStore().getAddress();
    }

    public StoreStats stats() {
        return status.getStats();
    }

    /** Returns the ID of the store that receives this store's peers, or 0. */
    public long replacedBy() {
        return status.getReplacedBy();
    }

    public StoreLifecycle lifecycle() {
        return status.getLifecycle();
    }

    /**
     * Returns the record after a registration. The store has its data, so any pending replacement
     * is cancelled. The request's log position is 0 if not reported, and decreases only when data
     * loss was allowed.
     */
    public StoreRecord registered(String address, long nowMillis, RegisterStoreRequest request) {
        long position =
                request.getLogPosition() == 0 ? stats().getLogPosition() : request.getLogPosition();
        return with(next ->
                next.setStore(status.getStore().toBuilder().setAddress(address))
                        .setLastHeartbeatMs(nowMillis)
                        .setStats(stats().toBuilder().setLogPosition(position))
                        .clearReplacedBy()
                        .setIncarnation(request.getIncarnation())
                        .clearLabels()
                        .putAllLabels(StoreLabels.copyOf(request.getLabelsMap()))
                        .setPdCandidate(request.getPdCandidate())
                        .setVersion(request.getVersion())
                        .clearRegistrations()
                        .addAllRegistrations(
                                registrationsAfter(request.getIncarnation(), position, nowMillis)));
    }

    /** Returns the last 32 registrations, oldest first. None precedes an accepted loss of data. */
    private List<LogPosition> registrationsAfter(
            long newIncarnation, long position, long nowMillis) {
        List<LogPosition> registrations = status.getRegistrationsList();
        LogPosition last = logPosition();
        boolean hasLostData = position < last.getPosition();
        if (newIncarnation == status.getIncarnation() && !hasLostData) {
            return registrations; // a retry
        }
        int kept = hasLostData ? 0 : Math.min(registrations.size(), MAX_REGISTRATIONS - 1);
        LogPosition added =
                LogPosition.newBuilder()
                        .setPosition(position)
                        .setRegistration(last.getRegistration() + 1)
                        .setRegisteredMs(nowMillis)
                        .build();
        return Stream.concat(
                        registrations.stream().skip(registrations.size() - kept), Stream.of(added))
                .toList();
    }

    /** Returns the highest log position that the store has reported since it last registered. */
    public LogPosition logPosition() {
        LogPosition last =
                Iterables.getLast(status.getRegistrationsList(), LogPosition.getDefaultInstance());
        return Objects.requireNonNull(last).toBuilder()
                .setPosition(stats().getLogPosition())
                .build();
    }

    /**
     * Returns whether a heartbeat has reported statistics. Registration sets only the log position.
     */
    public boolean hasStats() {
        return !stats().toBuilder()
                .clearLogPosition()
                .build()
                .equals(StoreStats.getDefaultInstance());
    }

    /**
     * Returns the record after a heartbeat. The log position never decreases, because heartbeats
     * can be reordered.
     */
    public StoreRecord withHeartbeat(StoreStats reported, long nowMillis) {
        long position = UnsignedLongs.max(reported.getLogPosition(), stats().getLogPosition());
        return with(next ->
                next.setStats(reported.toBuilder().setLogPosition(position))
                        .setLastHeartbeatMs(nowMillis));
    }

    /**
     * Returns the record after another store has taken over the address and, optionally, the peers.
     */
    public StoreRecord displaced(long replacedBy) {
        return with(
                next -> next.setStore(Store.newBuilder().setId(id())).setReplacedBy(replacedBy));
    }

    public StoreRecord withLifecycle(StoreLifecycle lifecycle) {
        return with(next -> next.setLifecycle(lifecycle));
    }

    /** Returns a copy with a changed status. */
    public StoreRecord with(UnaryOperator<StoreStatus.Builder> change) {
        return new StoreRecord(uuid, change.apply(status.toBuilder()).build());
    }

    /** Returns whether the store is neither decommissioning nor decommissioned. */
    public boolean isActive() {
        return lifecycle() == StoreLifecycle.STORE_LIFECYCLE_ACTIVE;
    }

    /** Returns the value of the zone label, or an empty string if the store has none. */
    public String zone() {
        return status.getLabelsOrDefault(StoreLabels.ZONE, "");
    }
}
