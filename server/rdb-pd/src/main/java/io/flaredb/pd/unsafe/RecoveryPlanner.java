package io.flaredb.pd.unsafe;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RecoverRegionsResponse;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.region.ReplicaState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Decides which regions have lost their majority and which replica each of them keeps. It performs
 * no I/O. An instance computes one plan.
 */
final class RecoveryPlanner {
    /**
     * Added to the highest known term and conf_version. The lost replicas, and the unapplied
     * entries of the surviving ones, may have used the next few values.
     */
    private static final long MARGIN = 1_000;

    /** Raft's order of logs. The most advanced log contains every committed entry of the others. */
    private static final Comparator<ReplicaState> BY_LOG =
            Comparator.comparingLong(ReplicaState::getLastLogTerm)
                    .thenComparingLong(ReplicaState::getLastLogIndex);

    private final ClusterState state;
    private final Set<Long> named;
    private final Map<Long, List<ReplicaState>> reports;
    private final Map<Long, List<ReplicaState>> replicasByRegion;
    private final Map<Long, Integer> recreatedByStore = new HashMap<>();

    /** The chosen replicas whose keys reach the region that is being planned, the nearest first. */
    private final Deque<ReplicaState> leftSources = new ArrayDeque<>();

    /**
     * Creates a planner.
     *
     * @param lostStoreIds the stores that the operator named; removed stores also count as lost
     * @param reports the replicas of each surviving store that responded
     */
    RecoveryPlanner(
            ClusterState state, Set<Long> lostStoreIds, Map<Long, List<ReplicaState>> reports) {
        this.state = state;
        this.named = lostStoreIds;
        this.reports = reports;
        this.replicasByRegion =
                reports.values().stream()
                        .flatMap(List::stream)
                        .collect(Collectors.groupingBy(ReplicaState::getRegionId));
    }

    /**
     * Returns the plan. A recovery that was confirmed earlier and can still finish is included
     * unchanged. A new one has no peer ID and no version base yet.
     *
     * @throws PlacementDriverException.FailedPrecondition if no safe plan exists
     */
    RecoverRegionsResponse.Builder plan() {
        RecoverRegionsResponse.Builder plan = RecoverRegionsResponse.newBuilder();
        for (RegionRoute route : state.regions()) {
            Region region = route.getRegion();
            List<ReplicaState> replicas = replicasByRegion.getOrDefault(region.getId(), List.of());
            RegionRecovery pending = state.recovery().pending().get(region.getId());
            if (pending != null && isFinished(pending, state)) {
                pending = null;
            }
            if (pending != null && canFinish(pending, replicas)) {
                plan.addRegions(pending);
                continue;
            }
            if (knownStores(region, replicas).noneMatch(this::isLost)) {
                continue;
            }
            if (hasMajority(region, replicas)) {
                if (region.getPeersList().stream().anyMatch(peer -> isLost(peer.getStoreId()))) {
                    plan.setDegradedRegions(plan.getDegradedRegions() + 1);
                }
            } else {
                checkUnavailable(region, replicas);
                plan.addRegions(recoveryOf(route, replicas, pending));
            }
        }
        return plan;
    }

    /** Returns whether the recovered region has reported its new descriptor. */
    static boolean isFinished(RegionRecovery recovery, ClusterState state) {
        RegionRoute route = state.findRoute(recovery.getRegion());
        return route == null
                || RegionEpochs.comparePeers(route.getRegion(), recovery.getRegion()) >= 0;
    }

    private boolean canFinish(RegionRecovery recovery, List<ReplicaState> replicas) {
        Peer target = recovery.getRegion().getPeers(0);
        if (isLost(target.getStoreId())) {
            return false;
        }
        // A store that does not respond may have finished, so a second plan could create a second
        // group.
        return !recovery.hasSource()
                || recovery.getParentRegionId() != 0
                || !reports.containsKey(target.getStoreId())
                || replicas.stream()
                        .anyMatch(replica ->
                                replica.getPeer().equals(target)
                                        || (replica.getPeer().equals(recovery.getSource())
                                                && !replica.getInstalling()));
    }

    private boolean isLost(long storeId) {
        return named.contains(storeId) || !state.stores().containsKey(storeId);
    }

    /** The stored descriptor may be outdated, so the configurations in the logs also count. */
    private static Stream<Long> knownStores(Region region, List<ReplicaState> replicas) {
        List<Peer> peers = new ArrayList<>(region.getPeersList());
        for (ReplicaState replica : replicas) {
            peers.addAll(replica.getVotersList());
            peers.addAll(replica.getOldVotersList());
        }
        return peers.stream().map(Peer::getStoreId).distinct();
    }

    /** Returns whether a surviving replica can win an election in its own configuration. */
    private boolean hasMajority(Region region, List<ReplicaState> replicas) {
        // Removed replicas that have not been deleted yet have an outdated configuration.
        return replicas.stream()
                .filter(candidate ->
                        region.getPeersList().contains(candidate.getPeer())
                                || candidate.getEpoch().getConfVersion() >= confVersion(region))
                .anyMatch(candidate ->
                        candidate.getVotersList().contains(candidate.getPeer())
                                && wins(candidate, candidate.getVotersList(), replicas)
                                && (candidate.getOldVotersCount() == 0
                                        || wins(
                                                candidate,
                                                candidate.getOldVotersList(),
                                                replicas)));
    }

    private static boolean wins(
            ReplicaState candidate, List<Peer> voters, List<ReplicaState> replicas) {
        return replicas.stream()
                        .filter(voter ->
                                voters.contains(voter.getPeer()) && acceptsLog(voter, candidate))
                        .count()
                > voters.size() / 2;
    }

    /**
     * A voter that has the final entry of its own removal only requires the joint entry before it.
     */
    private static boolean acceptsLog(ReplicaState voter, ReplicaState candidate) {
        return BY_LOG.compare(voter, candidate) <= 0
                || (voter.getOldVotersCount() == 0
                        && !voter.getVotersList().contains(voter.getPeer())
                        && Set.copyOf(voter.getVotersList())
                                .equals(Set.copyOf(candidate.getVotersList())));
    }

    private void checkUnavailable(Region region, List<ReplicaState> replicas) {
        String id = Long.toUnsignedString(region.getId());
        for (long store : knownStores(region, replicas).toList()) {
            if (!isLost(store) && !reports.containsKey(store)) {
                throw new PlacementDriverException.FailedPrecondition(
                        "store %s has a replica of region %s and does not respond; start it, or list it as lost"
                                .formatted(Long.toUnsignedString(store), id));
            }
        }
        for (ReplicaState replica : replicas) {
            if (replica.hasLeader()) {
                String leader = Long.toUnsignedString(replica.getLeader().getStoreId());
                throw new PlacementDriverException.FailedPrecondition(
                        "region %s still has a leader on store %s, so a store that is listed as lost may be running; stop it and retry"
                                .formatted(id, leader));
            }
        }
    }

    private RegionRecovery recoveryOf(
            RegionRoute route, List<ReplicaState> replicas, @Nullable RegionRecovery abandoned) {
        long confVersion = confVersion(route.getRegion());
        // A rebuilt PD knows no terms, but each rebuild has raised its peer IDs by a million.
        long term =
                route.getTerm() == 0 && replicas.isEmpty() ? state.nextPeerId() : route.getTerm();
        if (abandoned != null) {
            confVersion = Math.max(confVersion, confVersion(abandoned.getRegion()));
            term = Math.max(term, abandoned.getTerm());
        }
        for (ReplicaState replica : replicas) {
            confVersion = Math.max(confVersion, replica.getEpoch().getConfVersion());
            term = Math.max(term, replica.getTerm());
        }

        RegionRecovery.Builder recovery = RegionRecovery.newBuilder().setTerm(term + MARGIN);
        chooseSource(route.getRegion(), replicas, recovery);
        long storeId =
                recovery.hasSource()
                        ? recovery.getSource().getStoreId()
                        : storeForEmptyRegion(route.getRegion());
        Region.Builder region =
                route.getRegion().toBuilder()
                        .clearPeers()
                        .addPeers(Peer.newBuilder().setStoreId(storeId));
        region.getEpochBuilder().setConfVersion(confVersion + MARGIN);
        return recovery.setRegion(region).build();
    }

    /** Must be called in key order. */
    private void chooseSource(
            Region region, List<ReplicaState> replicas, RegionRecovery.Builder recovery) {
        Bytes start = ClusterState.rangeOf(region).startInclusive();
        leftSources.removeIf(left -> !reaches(left, start));
        List<ReplicaState> usable =
                replicas.stream()
                        .filter(replica ->
                                !replica.getInstalling() && replica.getLastLogIndex() != 0)
                        .toList();
        if (usable.isEmpty()) {
            leftSources.stream()
                    .findFirst()
                    .ifPresent(parent ->
                            recovery.setSource(parent.getPeer())
                                    .setLastLogIndex(parent.getLastLogIndex())
                                    .setParentRegionId(parent.getRegionId()));
            return;
        }
        ReplicaState best =
                Collections.max(
                        usable,
                        BY_LOG.thenComparingLong(replica -> -replica.getPeer().getStoreId()));
        // The log of a merge's target may still commit it, which only a source on that store
        // notices.
        long version = best.getEpoch().getVersion();
        ReplicaState chosen =
                usable.stream()
                        .filter(replica -> replica.getEpoch().getVersion() >= version)
                        .filter(replica -> hasMergeTarget(region, replica.getPeer().getStoreId()))
                        .findAny()
                        .orElse(best);
        recovery.setSource(chosen.getPeer())
                .setLastLogIndex(chosen.getLastLogIndex())
                .setCommitMerge(
                        chosen.hasMergeSource()
                                && state.findRoute(chosen.getMergeSource()) == null);
        leftSources.push(chosen);
    }

    private boolean hasMergeTarget(Region source, long storeId) {
        return leftSources.stream()
                .filter(left -> left.getPeer().getStoreId() == storeId)
                .anyMatch(left -> left.getMergeSource().getId() == source.getId());
    }

    private static boolean reaches(ReplicaState left, Bytes key) {
        var end = left.hasMergeSource() ? left.getMergeSource().getEndKey() : left.getEndKey();
        return new KeyRange(Bytes.EMPTY, Bytes.wrap(end.toByteArray())).contains(key);
    }

    /** Selects the active store with the fewest replicas. */
    private long storeForEmptyRegion(Region region) {
        long storeId =
                state.stores().values().stream()
                        .filter(store -> store.isActive() && reports.containsKey(store.id()))
                        .map(StoreRecord::id)
                        .min(
                                Comparator.comparingInt(id ->
                                        reports.getOrDefault(id, List.of()).size()
                                                + recreatedByStore.getOrDefault(id, 0)))
                        .orElseThrow(() ->
                                new PlacementDriverException.FailedPrecondition(
                                        "region %s has no surviving replica, and no store is available to recreate it; start a new store first"
                                                .formatted(Long.toUnsignedString(region.getId()))));
        recreatedByStore.merge(storeId, 1, Integer::sum);
        return storeId;
    }

    /** Returns the highest version or version base of any surviving replica, unsigned. */
    long highestVersion() {
        return reports.values().stream()
                .flatMap(List::stream)
                .mapToLong(ReplicaState::getHighestVersion)
                .reduce(0, UnsignedLongs::max);
    }

    private static long confVersion(Region region) {
        return region.getEpoch().getConfVersion();
    }
}
