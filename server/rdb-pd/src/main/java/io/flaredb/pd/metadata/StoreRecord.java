package io.flaredb.pd.metadata;

import io.flaredb.proto.label.StoreLabels;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStats;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The persisted metadata of a registered store.
 *
 * @param id the store ID; unsigned, never 0 and never reused
 * @param uuid the UUID of the store's data directory
 * @param address "host:port"; empty if the store is embedded or another store has taken over the
 *     address
 * @param lastHeartbeatMillis the time of the last persisted heartbeat on the placement driver's
 *     clock, in epoch milliseconds
 * @param stats the statistics from that heartbeat
 * @param replacedBy the ID of the store that receives this store's peers, or 0
 * @param incarnation identifies the process that registered last, or 0 if not reported
 * @param labels the labels with which the store registered last, ordered by key
 * @param lifecycle whether the store is being decommissioned
 * @param pdCandidate whether the process that registered last can also run a member of the
 *     placement driver
 * @param version the release of the process that registered last
 * @param registrations the log positions with which the last 32 processes registered, oldest first
 *     and numbered consecutively. None precedes an accepted loss of data
 */
public record StoreRecord(
        long id,
        UUID uuid,
        String address,
        long lastHeartbeatMillis,
        StoreStats stats,
        long replacedBy,
        long incarnation,
        Map<String, String> labels,
        StoreLifecycle lifecycle,
        boolean pdCandidate,
        NodeVersion version,
        List<LogPosition> registrations) {
    /** The number of findings that a store reports at most. */
    public static final int MAX_INCONSISTENCIES = 64;

    private static final int MAX_REGISTRATIONS = 32;

    /** Creates the record of a new store. */
    public StoreRecord(long id, UUID uuid, String address, long lastHeartbeatMillis) {
        this(
                id,
                uuid,
                address,
                lastHeartbeatMillis,
                StoreStats.getDefaultInstance(),
                0,
                0,
                Map.of(),
                StoreLifecycle.STORE_LIFECYCLE_ACTIVE,
                false,
                NodeVersion.getDefaultInstance(),
                List.of());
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
        return new StoreRecord(
                id,
                uuid,
                newAddress,
                nowMillis,
                known,
                0,
                newIncarnation,
                labels,
                lifecycle,
                pdCandidate,
                version,
                registrationsAfter(newIncarnation, known.getLogPosition(), nowMillis));
    }

    private List<LogPosition> registrationsAfter(
            long newIncarnation, long position, long nowMillis) {
        LogPosition last = logPosition();
        boolean hasLostData = position < last.getPosition();
        if (newIncarnation == incarnation && !hasLostData) {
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
                registrations.isEmpty()
                        ? LogPosition.getDefaultInstance()
                        : registrations.getLast();
        return last.toBuilder().setPosition(stats.getLogPosition()).build();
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
        return new StoreRecord(
                id,
                uuid,
                address,
                nowMillis,
                next,
                replacedBy,
                incarnation,
                labels,
                lifecycle,
                pdCandidate,
                version,
                registrations);
    }

    /**
     * Returns the record after another store has taken over the address and, optionally, the peers.
     */
    public StoreRecord displaced(long newReplacedBy) {
        return new StoreRecord(
                id,
                uuid,
                "",
                lastHeartbeatMillis,
                stats,
                newReplacedBy,
                incarnation,
                labels,
                lifecycle,
                pdCandidate,
                version,
                registrations);
    }

    public StoreRecord withLabels(Map<String, String> newLabels) {
        return new StoreRecord(
                id,
                uuid,
                address,
                lastHeartbeatMillis,
                stats,
                replacedBy,
                incarnation,
                newLabels,
                lifecycle,
                pdCandidate,
                version,
                registrations);
    }

    public StoreRecord withLifecycle(StoreLifecycle newLifecycle) {
        return new StoreRecord(
                id,
                uuid,
                address,
                lastHeartbeatMillis,
                stats,
                replacedBy,
                incarnation,
                labels,
                newLifecycle,
                pdCandidate,
                version,
                registrations);
    }

    public StoreRecord withPdCandidate(boolean candidate) {
        return new StoreRecord(
                id,
                uuid,
                address,
                lastHeartbeatMillis,
                stats,
                replacedBy,
                incarnation,
                labels,
                lifecycle,
                candidate,
                version,
                registrations);
    }

    public StoreRecord withVersion(NodeVersion newVersion) {
        return new StoreRecord(
                id,
                uuid,
                address,
                lastHeartbeatMillis,
                stats,
                replacedBy,
                incarnation,
                labels,
                lifecycle,
                pdCandidate,
                newVersion,
                registrations);
    }

    /** Returns whether the store is neither decommissioning nor decommissioned. */
    public boolean isActive() {
        return lifecycle == StoreLifecycle.STORE_LIFECYCLE_ACTIVE;
    }

    /** Returns the value of the zone label, or an empty string if the store has none. */
    public String zone() {
        return labels.getOrDefault(StoreLabels.ZONE, "");
    }

    public Store descriptor() {
        return Store.newBuilder().setId(id).setAddress(address).build();
    }
}
