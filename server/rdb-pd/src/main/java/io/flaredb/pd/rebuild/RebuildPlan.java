package io.flaredb.pd.rebuild;

import com.google.common.collect.Maps;
import com.google.common.primitives.UnsignedLongs;
import com.google.protobuf.ByteString;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.PolicyState;
import io.flaredb.pd.metadata.RecoveryState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.tso.TimestampLayout;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.recovery.RebuildPdResponse;
import io.flaredb.proto.recovery.StoreReport;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.storage.RawEntry;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.LongStream;

/**
 * Computes the metadata of a rebuilt placement driver (PD) from the reports of the surviving
 * stores. It performs no I/O.
 *
 * <p>The old PD may have allocated IDs and timestamps that no surviving store has seen. Each
 * counter therefore restarts a wide margin above its highest reported value.
 */
final class RebuildPlan {
    private static final long TIMESTAMP_MARGIN =
            TimestampLayout.firstOf(Duration.ofHours(1).toMillis());
    private static final long STORE_ID_MARGIN = 10_000;
    private static final long PEER_ID_MARGIN = 1_000_000;

    private static final Comparator<PdCheckpoint> BY_AGE =
            Comparator.comparingLong(PdCheckpoint::getGeneration)
                    .thenComparingLong(PdCheckpoint::getNextStoreId)
                    .thenComparing(PdCheckpoint::getTimestampBound, Long::compareUnsigned);

    private final long clusterId;
    private final Map<Long, StoreReport> reports = new TreeMap<>();
    private final PdCheckpoint newest;
    private final NavigableMap<Long, StoreStatus> stores = new TreeMap<>();
    private final List<Region> regions = new ArrayList<>();
    private final Set<Long> banned = new TreeSet<>();
    private final RecoveryState recovery;
    private final PdCheckpoint checkpoint;
    private long nextPeerId;

    private int regionsWithoutData;

    /**
     * Computes the plan.
     *
     * @param storeReports one report of each store that has responded; not empty
     * @param lost the stores that the operator has declared lost
     * @param timestampFloor a timestamp that the old PD may have allocated, unsigned
     * @throws StatusRuntimeException FAILED_PRECONDITION if no safe plan exists
     */
    RebuildPlan(Collection<StoreReport> storeReports, Set<Long> lost, long timestampFloor) {
        clusterId = storeReports.iterator().next().getClusterId();
        storeReports.forEach(this::addReport);
        // A banned store may have the newest checkpoint, from a former PD that does not know the
        // ban.
        storeReports.forEach(report -> banned.addAll(report.getCheckpoint().getLostStoreIdsList()));
        storeReports.forEach(this::checkNotBanned);
        checkNoStoreIsRolledBack();
        newest = newestCheckpoint(storeReports);
        long generation = newest.getGeneration() + 1;
        List<Region> reported =
                DescriptorResolver.resolve(
                        storeReports.stream()
                                .flatMap(report -> report.getRegionsList().stream())
                                .toList());
        collectStores(reported);
        checkAllStoresAreAccountedFor(lost);
        // No version base is needed, because the new timestamps are above all earlier bases.
        recovery = RecoveryState.NONE.withBanned(banned, 0).withBanned(new TreeSet<>(lost), 0);

        long highestPeerId =
                reported.stream()
                        .flatMap(region -> region.getPeersList().stream())
                        .mapToLong(Peer::getId)
                        .max()
                        .orElse(0);
        nextPeerId =
                Math.max(highestPeerId + 1, highest(PdCheckpoint::getNextPeerId)) + PEER_ID_MARGIN;

        coverKeySpace(reported);
        long nextStoreId = Math.max(stores.lastKey() + 1, highest(PdCheckpoint::getNextStoreId));
        checkpoint =
                newest.toBuilder()
                        .setGeneration(generation)
                        .setTimestampBound(timestampBound(timestampFloor))
                        .setNextStoreId(nextStoreId + STORE_ID_MARGIN)
                        .setNextPeerId(nextPeerId)
                        .setClusterVersion((int) highest(PdCheckpoint::getClusterVersion))
                        .clearStores()
                        .addAllStores(stores.values())
                        .clearLostStoreIds()
                        .addAllLostStoreIds(recovery.lostStoreIds())
                        .clearLogPositions()
                        .putAllLogPositions(
                                Maps.transformValues(reports, RebuildPlan::logPositionOf))
                        .build();
    }

    private static LogPosition logPositionOf(StoreReport report) {
        return LogPosition.newBuilder().setPosition(report.getLogPosition()).build();
    }

    /** Returns the newest checkpoint of at least one report. */
    static PdCheckpoint newestCheckpoint(Collection<StoreReport> reports) {
        return reports.stream().map(StoreReport::getCheckpoint).max(BY_AGE).orElseThrow();
    }

    private void addReport(StoreReport report) {
        Store store = report.getStore();
        if (report.getClusterId() != clusterId) {
            throw rejected(
                    "the store at %s belongs to cluster %s, but another one belongs to cluster %s; stop the stores of the other cluster, or correct --stores"
                            .formatted(
                                    store.getAddress(),
                                    Long.toUnsignedString(report.getClusterId()),
                                    Long.toUnsignedString(clusterId)));
        }
        StoreReport other = reports.put(store.getId(), report);
        if (other != null) {
            throw rejected(
                    "store %d runs at both %s and %s; stop the process that uses a copy of the data directory"
                            .formatted(
                                    store.getId(),
                                    other.getStore().getAddress(),
                                    store.getAddress()));
        }
    }

    private void checkNotBanned(StoreReport report) {
        Store store = report.getStore();
        if (banned.contains(store.getId())) {
            throw rejected(
                    "store %d at %s was declared lost by an earlier recovery; stop it"
                            .formatted(store.getId(), store.getAddress()));
        }
    }

    /**
     * Applies the check of a store registration, with the log positions in the checkpoints. A
     * store's own checkpoint is rolled back with its log, so the check needs a second store.
     */
    private void checkNoStoreIsRolledBack() {
        Map<Long, Long> reached = new HashMap<>();
        for (StoreReport report : reports.values()) {
            report.getCheckpoint()
                    .getLogPositionsMap()
                    .forEach((id, seen) -> reached.merge(id, seen.getPosition(), Math::max));
        }
        reports.forEach((id, report) -> {
            long known = reached.getOrDefault(id, 0L);
            if (report.getLogPosition() < known && !report.getAllowDataLoss()) {
                throw rejected(
                        "store %d at %s has lost acknowledged writes: its log position is %d, but it has reported %d before; stop it and add it to --lost-stores, or restart it with --unsafe-allow-data-loss"
                                .formatted(
                                        id,
                                        report.getStore().getAddress(),
                                        report.getLogPosition(),
                                        known));
            }
        });
    }

    private long highest(ToLongFunction<PdCheckpoint> counter) {
        return reports.values().stream()
                .map(StoreReport::getCheckpoint)
                .mapToLong(counter)
                .reduce(0, UnsignedLongs::max);
    }

    /**
     * A store that is newer than the checkpoint appears only in a descriptor or in its own report.
     */
    private void collectStores(List<Region> reported) {
        Set<String> addressesInUse =
                reports.values().stream()
                        .map(report -> report.getStore().getAddress())
                        .collect(Collectors.toSet());
        for (StoreStatus known : newest.getStoresList()) {
            StoreStatus.Builder store = known.toBuilder();
            if (addressesInUse.contains(known.getStore().getAddress())) {
                store.getStoreBuilder().clearAddress();
            }
            stores.put(known.getStore().getId(), store.build());
        }
        for (Region region : reported) {
            for (Peer peer : region.getPeersList()) {
                if (!wasRemoved(peer.getStoreId())) {
                    stores.putIfAbsent(
                            peer.getStoreId(),
                            StoreStatus.newBuilder()
                                    .setStore(Store.newBuilder().setId(peer.getStoreId()))
                                    .build());
                }
            }
        }
        reports.forEach((id, report) -> {
            if (wasRemoved(id)) {
                throw rejected(
                        "store %d at %s has been removed from the cluster; stop it"
                                .formatted(id, report.getStore().getAddress()));
            }
            stores.put(
                    id,
                    stores.getOrDefault(id, StoreStatus.getDefaultInstance()).toBuilder()
                            .setStore(report.getStore())
                            .clearReplacedBy()
                            .build());
        });
    }

    private boolean wasRemoved(long storeId) {
        return storeId > 0 && storeId < newest.getNextStoreId() && !stores.containsKey(storeId);
    }

    private void checkAllStoresAreAccountedFor(Set<Long> lost) {
        for (long id : lost) {
            if (reports.containsKey(id)) {
                throw rejected(
                        "store %d is running, so it is not lost; remove it from --lost-stores"
                                .formatted(id));
            }
            if (!stores.containsKey(id) && !wasRemoved(id)) {
                throw rejected(
                        "no surviving store knows store %s; remove it from --lost-stores"
                                .formatted(Long.toUnsignedString(id)));
            }
        }
        List<String> missing = new ArrayList<>();
        stores.forEach((id, store) -> {
            boolean isRetired =
                    store.getLifecycle() == StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED;
            if (!isRetired
                    && !reports.containsKey(id)
                    && !lost.contains(id)
                    && !banned.contains(id)) {
                String address = store.getStore().getAddress();
                missing.add(id + (address.isEmpty() ? "" : " (" + address + ")"));
            }
        });
        if (!missing.isEmpty()) {
            throw rejected(
                    "these stores do not respond: "
                            + String.join(", ", missing)
                            + "; start them, add their new addresses to --stores, or list them in --lost-stores");
        }
    }

    private void coverKeySpace(List<Region> reported) {
        Region previous = null;
        for (Region region : reported) {
            ByteString start = previous == null ? ByteString.EMPTY : previous.getEndKey();
            int order =
                    ByteString.unsignedLexicographicalComparator()
                            .compare(start, region.getStartKey());
            if (previous != null && (order > 0 || start.isEmpty())) {
                throw rejected(
                        "the reported regions %d and %d overlap; check that no store runs on an outdated copy of its data directory"
                                .formatted(previous.getId(), region.getId()));
            }
            if (order < 0) {
                addRegionWithoutData(start, region.getStartKey());
            }
            regions.add(region);
            previous = region;
        }
        if (previous == null || !previous.getEndKey().isEmpty()) {
            addRegionWithoutData(
                    previous == null ? ByteString.EMPTY : previous.getEndKey(), ByteString.EMPTY);
        }
    }

    /**
     * The region's only peer is on a lost store, so it stays unavailable until an operator
     * recreates it.
     */
    private void addRegionWithoutData(ByteString start, ByteString end) {
        long lostStore = lostStoreIds().stream().findFirst().orElseGet(this::anyRemovedStore);
        regions.add(
                Region.newBuilder()
                        .setId(nextPeerId++)
                        .setStartKey(start)
                        .setEndKey(end)
                        .setEpoch(RegionEpoch.newBuilder().setVersion(1).setConfVersion(1))
                        .addPeers(Peer.newBuilder().setId(nextPeerId++).setStoreId(lostStore))
                        .build());
        regionsWithoutData++;
    }

    private long anyRemovedStore() {
        return LongStream.range(1, newest.getNextStoreId())
                .filter(this::wasRemoved)
                .findFirst()
                .orElseThrow(() ->
                        rejected(
                                "no store has reported a part of the key space, although no store is lost; add the missing stores to --stores"));
    }

    private AccessPolicy newestPolicy() {
        return reports.values().stream()
                .map(StoreReport::getPolicy)
                .max(Comparator.comparingLong(AccessPolicy::getRevision))
                .orElseThrow();
    }

    private List<Long> lostStoreIds() {
        return stores.keySet().stream().filter(id -> !reports.containsKey(id)).toList();
    }

    /** The stores' clocks count too, because the clock of the new member may have been set back. */
    private long timestampBound(long floor) {
        long clockMillis =
                reports.values().stream()
                        .mapToLong(StoreReport::getClockMs)
                        .filter(millis -> millis >= 0 && millis <= TimestampLayout.MAX_MILLIS)
                        .max()
                        .orElse(0);
        long highest =
                UnsignedLongs.max(
                        floor,
                        highest(PdCheckpoint::getTimestampBound),
                        TimestampLayout.firstOf(clockMillis));
        if (highest < 0) {
            throw rejected(
                    "timestamp %s is after the year 3000; correct the clocks of the stores"
                            .formatted(Long.toUnsignedString(highest)));
        }
        return highest + TIMESTAMP_MARGIN;
    }

    long clusterId() {
        return clusterId;
    }

    long memberId() {
        return PdGeneration.firstMemberId(checkpoint.getGeneration());
    }

    /** Returns the checkpoint that each store must have before the new PD starts. */
    PdCheckpoint checkpoint() {
        return checkpoint;
    }

    RebuildPdResponse.Builder summary() {
        return RebuildPdResponse.newBuilder()
                .setClusterId(clusterId)
                .setCheckpoint(checkpoint)
                .addAllLostStoreIds(lostStoreIds())
                .setRegions(regions.size())
                .setRegionsWithoutMajority(
                        (int) regions.stream().filter(this::lacksMajority).count())
                .setRegionsWithoutData(regionsWithoutData);
    }

    private boolean lacksMajority(Region region) {
        return region.getPeersList().stream()
                        .filter(peer -> reports.containsKey(peer.getStoreId()))
                        .count()
                <= region.getPeersCount() / 2;
    }

    /**
     * Returns the initial metadata. A lost store gets a random UUID and incarnation, so its data
     * directory cannot register: it has not fenced the old PD.
     *
     * @param registrations the registration of each surviving store, by store ID
     */
    List<RawEntry> records(Map<Long, RegisterStoreRequest> registrations, long nowMillis) {
        List<RawEntry> records = new ArrayList<>();
        records.add(MetadataCodec.tsoHighWaterMark(checkpoint.getTimestampBound()));
        records.add(MetadataCodec.nextStoreId(checkpoint.getNextStoreId()));
        records.add(MetadataCodec.nextPeerId(checkpoint.getNextPeerId()));
        records.add(MetadataCodec.lostStores(recovery));
        AccessPolicy policy = newestPolicy();
        if (policy.getRevision() != 0) {
            // The new revision supersedes the changes of the old PD that no store has received.
            long revision =
                    Math.max(
                            policy.getRevision() + 1,
                            checkpoint.getTimestampBound() / TimestampLayout.PER_MILLI);
            records.add(
                    MetadataCodec.accessPolicy(
                            new PolicyState(
                                    policy.toBuilder().setRevision(revision).build(), List.of())));
        }
        records.add(MetadataCodec.clusterVersion(checkpoint.getClusterVersion()));
        if (checkpoint.getConfig().getReplicas()
                != 0) { // Otherwise it is derived from the regions.
            records.add(
                    MetadataCodec.config(
                            checkpoint.getConfig().toBuilder().clearPendingBootstrap().build()));
        }
        regions.forEach(region ->
                records.add(
                        MetadataCodec.region(RegionRoute.newBuilder().setRegion(region).build())));
        stores.forEach((id, status) -> {
            RegisterStoreRequest own = registrations.get(id);
            StoreRecord store =
                    own == null
                            ? lostStore(status)
                            : recordOf(
                                    status,
                                    UuidBytes.decode(own.getStoreUuid().toByteArray()),
                                    own,
                                    nowMillis);
            if (status.getReplacedBy() != 0) {
                store = store.displaced(status.getReplacedBy());
            }
            records.add(MetadataCodec.store(store.withLifecycle(status.getLifecycle())));
        });
        return records;
    }

    private static StoreRecord lostStore(StoreStatus known) {
        var unknownProcess =
                RegisterStoreRequest.newBuilder()
                        .setIncarnation(new SecureRandom().nextLong(1, Long.MAX_VALUE))
                        .setVersion(known.getVersion());
        return recordOf(known, UUID.randomUUID(), unknownProcess.build(), 0);
    }

    private static StoreRecord recordOf(
            StoreStatus known, UUID uuid, RegisterStoreRequest request, long nowMillis) {
        String address = known.getStore().getAddress();
        return new StoreRecord(known.getStore().getId(), uuid, address, 0)
                .registered(address, nowMillis, request);
    }

    static StatusRuntimeException rejected(String description) {
        return Status.FAILED_PRECONDITION.withDescription(description).asRuntimeException();
    }
}
