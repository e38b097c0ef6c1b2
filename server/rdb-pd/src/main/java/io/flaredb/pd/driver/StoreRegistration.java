package io.flaredb.pd.driver;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.label.StoreLabels;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.LongPredicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A validated store registration request, and the rules for accepting it.
 *
 * <p>A data directory always receives the same store ID. An ID is persisted before it is returned,
 * so no ID is allocated twice.
 *
 * <p>Each address belongs to one store. Another store can take it over only while the owner is
 * down:
 *
 * <ul>
 *   <li>A new store, that is, a server started with an empty data directory, also replaces the
 *       owner and receives its peers from the repair scheduler. The registration is rejected if a
 *       region has no quorum without the owner.
 *   <li>An existing store takes over only the address, because the owner may return elsewhere with
 *       its data. The exception is an owner that had replaced the registering store, typically
 *       after a temporary start with an empty directory. In that case the peers move back.
 * </ul>
 *
 * <p>When a replaced store registers again, at any address, its replacement is cancelled. Its data
 * directory still holds its peers' votes, so peers that are still members remain valid. Completed
 * peer moves are not undone. If a new peer has been added and the old one not yet removed, the
 * region keeps both.
 *
 * @param address the canonical address; empty for an embedded store
 */
record StoreRegistration(RegisterStoreRequest request, UUID uuid, String address) {
    private static final Logger LOG = LoggerFactory.getLogger(StoreRegistration.class);

    /** Validates a request. */
    static StoreRegistration of(RegisterStoreRequest request) {
        if (request.getStoreUuid().size() != UuidBytes.LENGTH) {
            throw new PlacementDriverException.InvalidRequest(
                    "store_uuid is %d bytes; it must be 16"
                            .formatted(request.getStoreUuid().size()));
        }
        RequestLimits.checkLogPosition(request.getLogPosition());
        RequestLimits.check(request.getVersion());
        String address = canonical(request.getAddress());
        try {
            StoreLabels.copyOf(request.getLabelsMap());
        } catch (IllegalArgumentException e) {
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        }
        return new StoreRegistration(
                request, UuidBytes.decode(request.getStoreUuid().toByteArray()), address);
    }

    /**
     * Computes the metadata change for this registration, or throws to reject it.
     *
     * @param isDown tests whether a store has missed heartbeats for {@code heartbeatTimeout}
     * @param withLatestHeartbeat adds a heartbeat that was not persisted to a record
     */
    List<RawEntry> decide(
            ClusterState state,
            long ourClusterId,
            long nowMillis,
            LongPredicate isDown,
            UnaryOperator<StoreRecord> withLatestHeartbeat,
            Duration heartbeatTimeout) {
        StoreRecord known = state.storeOf(uuid);
        long storeId = request.getStoreId();
        if (request.getClusterId() == ourClusterId
                && state.recovery().lostStoreIds().contains(storeId)) {
            throw new PlacementDriverException.WrongCluster(
                    "store %s was declared lost by 'flaredb recover'; its data directory cannot be used again, so start with a new one"
                            .formatted(Long.toUnsignedString(storeId)));
        }
        checkIdentity(known, ourClusterId);
        String tooOld = ClusterVersion.findProblem(request.getVersion(), state.clusterVersion());
        if (tooOld != null) {
            throw new PlacementDriverException.FailedPrecondition("this store " + tooOld);
        }
        if (known == null && state.stores().size() >= RequestLimits.MAX_STORES) {
            throw new PlacementDriverException.InvalidRequest(
                    "the cluster has %d stores, which is the maximum; unregister unused stores with store remove"
                            .formatted(state.stores().size()));
        }
        boolean hasLostData = known != null && hasLostData(known);
        StoreRecord owner = otherOwner(state);
        if (owner != null && !isDown.test(owner.id())) {
            throw addressTaken(withLatestHeartbeat.apply(owner), nowMillis, heartbeatTimeout);
        }
        if (owner != null && known == null) {
            checkReplaceable(owner, state);
        }
        List<RawEntry> records = new ArrayList<>();
        StoreRecord before =
                known == null
                        ? new StoreRecord(state.nextStoreId(), uuid, address, nowMillis)
                        : known;
        // A store that is opened embedded keeps its address for when it runs as a server again.
        StoreRecord store =
                before.registered(
                        address.isEmpty() ? before.address() : address, nowMillis, request);
        if (owner != null) {
            StoreRecord displaced =
                    owner.displaced(
                            replacesOwner(known, owner, state) ? store.id() : owner.replacedBy());

            records.add(MetadataCodec.store(displaced));
        }

        records.add(MetadataCodec.store(store));
        if (known == null) {
            records.add(MetadataCodec.nextStoreId(store.id() + 1));
        }
        if (hasLostData) { // Raft terms may have been rolled back too, so reset the known leaders.
            for (Region region : state.regionsOn(store.id()).toList()) {
                RegionRoute withoutLeader = RegionRoute.newBuilder().setRegion(region).build();

                records.add(MetadataCodec.region(withoutLeader));
            }
        }
        return records;
    }

    /**
     * Returns whether the registering store is new, or had itself been replaced by the address's
     * owner.
     */
    private static boolean replacesOwner(
            @Nullable StoreRecord known, StoreRecord owner, ClusterState state) {
        return known == null || owner.equals(state.successorOf(known.id()));
    }

    /** Rejects a new store whose address belongs to another store. */
    void checkReplacesNoStore(ClusterState state, long ourClusterId) {
        StoreRecord owner = otherOwner(state);
        if (owner != null && request.getClusterId() == 0 && state.storeOf(uuid) == null) {
            throw new PlacementDriverException.WrongCluster(
                    "the directory is new, but address %s is registered to store %s of cluster %s; start with that store's data directory or at another address. If its data is lost, start with --replace"
                            .formatted(
                                    address,
                                    Long.toUnsignedString(owner.id()),
                                    Long.toUnsignedString(ourClusterId)));
        }
    }

    private void checkIdentity(@Nullable StoreRecord known, long ourClusterId) {
        long clusterId = request.getClusterId();
        long storeId = request.getStoreId();
        if (clusterId != 0 && clusterId != ourClusterId) {
            throw new PlacementDriverException.WrongCluster(
                    "data directory belongs to cluster %s, but this placement driver serves cluster %s"
                            .formatted(
                                    Long.toUnsignedString(clusterId),
                                    Long.toUnsignedString(ourClusterId)));
        }
        if (known == null && (clusterId != 0 || storeId != 0)) {
            throw new PlacementDriverException.WrongCluster(
                    "data directory belongs to store %s of cluster %s"
                                    .formatted(
                                            Long.toUnsignedString(storeId),
                                            Long.toUnsignedString(ourClusterId))
                            + ", but that store is not registered: it was"
                            + " removed, or the data directory of the store or"
                            + " of the placement driver was replaced; to add this machine again, start it with an empty data directory");
        }
        if (known != null && storeId != 0 && storeId != known.id()) {
            throw new PlacementDriverException.WrongCluster(
                    "data directory belongs to store %s, but it is registered as store %s"
                            .formatted(
                                    Long.toUnsignedString(storeId),
                                    Long.toUnsignedString(known.id())));
        }
    }

    /**
     * Detects a rolled-back data directory. A reported log position was durable, so a lower
     * position means that votes and acknowledged writes are lost. The store could then vote twice
     * in a term or let committed entries be overwritten.
     *
     * @return true if data was lost and the request allows that
     */
    private boolean hasLostData(StoreRecord known) {
        long logPosition = request.getLogPosition();
        if (logPosition == 0
                || Long.compareUnsigned(logPosition, known.stats().getLogPosition()) >= 0) {
            return false;
        }
        String lost =
                "data directory of store %s has lost acknowledged writes"
                                .formatted(Long.toUnsignedString(known.id()))
                        + ": it was restored from an older copy, or its disk lost synced data";
        if (!request.getAllowDataLoss()) {
            throw new PlacementDriverException.WrongCluster(
                    lost
                            + ". Keep this directory, because it may hold the last copy of a region."
                            + " If every region has a majority on other stores, replace this store"
                            + " by starting it with a different --data-dir. Otherwise, start with"
                            + " --unsafe-allow-data-loss");
        }
        LOG.warn("{}; registering the store because data loss is allowed", lost);
        return true;
    }

    private @Nullable StoreRecord otherOwner(ClusterState state) {
        StoreRecord owner = address.isEmpty() ? null : state.storeAt(address);
        return owner == null || owner.uuid().equals(uuid) ? null : owner;
    }

    /**
     * A region without a quorum cannot elect a leader, so it could never add a replica on the new
     * store.
     */
    private void checkReplaceable(StoreRecord owner, ClusterState state) {
        for (Region region : state.regionsOn(owner.id()).toList()) {
            if (lacksQuorumWithout(region, owner, state)) {
                throw new PlacementDriverException.WrongCluster(
                        ("address %s is registered to store %s, and region"
                                        + " %s has no quorum without that store: start with"
                                        + " its data directory. If the directory is lost, run 'flaredb recover regions' first")
                                .formatted(
                                        address,
                                        Long.toUnsignedString(owner.id()),
                                        Long.toUnsignedString(region.getId())));
            }
        }
    }

    private static boolean lacksQuorumWithout(
            Region region, StoreRecord owner, ClusterState state) {
        List<Long> stores = region.getPeersList().stream().map(Peer::getStoreId).toList();
        long others =
                stores.stream()
                        .filter(id -> id != owner.id())
                        .filter(id -> !isReplaced(state.stores().get(id)))
                        .count();
        return others <= stores.size() / 2;
    }

    private static boolean isReplaced(@Nullable StoreRecord store) {
        return store != null && store.replacedBy() != 0;
    }

    private PlacementDriverException addressTaken(
            StoreRecord owner, long nowMillis, Duration heartbeatTimeout) {
        return new PlacementDriverException.AddressTaken(
                ("address %s is registered to store %s, which has a different"
                                + " data directory and sent a heartbeat %.1f s ago: start with"
                                + " that store's data directory or use a different address. If"
                                + " its data is lost, retry after it has missed heartbeats for"
                                + " %d s")
                        .formatted(
                                address,
                                Long.toUnsignedString(owner.id()),
                                Math.max(0, nowMillis - owner.status().getLastHeartbeatMs()) / 1e3,
                                heartbeatTimeout.toSeconds()));
    }

    /** Validates an address and returns its canonical form. */
    static String canonical(String address) {
        if (address.isEmpty()) {
            return address;
        }
        RequestLimits.checkAtMost(
                "the length of the address", address.length(), RequestLimits.MAX_ADDRESS_LENGTH);
        HostAndPort parsed;
        try {
            parsed = HostAndPort.parse(address);
        } catch (IllegalArgumentException e) {
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        }
        if (parsed.port() == 0) {
            throw new PlacementDriverException.InvalidRequest(
                    "address \""
                            + address
                            + "\" has port 0; a store must register the port that it listens on");
        }
        return parsed.toString();
    }
}
