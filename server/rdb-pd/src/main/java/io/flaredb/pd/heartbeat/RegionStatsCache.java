package io.flaredb.pd.heartbeat;

import com.google.common.math.LongMath;
import io.flaredb.pd.schedule.RegionLoad;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.RegionHealth;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.TrafficRates;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Caches what the latest heartbeats report about each region, and derives the region's health from
 * it. Nothing is persisted, because the next heartbeats restore it. Thread-safe.
 */
public final class RegionStatsCache {
    /**
     * A follower that reports no leader may itself be cut off. Its report counts only if the leader
     * has been silent for this long, which is more than the default heartbeat interval.
     */
    private static final long LEADER_SILENCE_NANOS =
            HeartbeatLimits.MAX_GAP.plusSeconds(1).toNanos();

    /** The time constant of the average request rate. A short burst must not move a leader. */
    private static final double RATE_SMOOTHING_NANOS = 30e9;

    /** The estimates for the key range of one version of a region. */
    private record Size(long version, long bytes, long keys) {
        static final Size UNKNOWN = new Size(-1, 0, 0);
    }

    private record LeaderReport(
            long nanos,
            long appliedIndex,
            boolean changeRunning,
            Size size,
            double requestRate,
            Set<Long> unresponsivePeerIds) {
        LeaderReport plus(Size other) {
            Size sum =
                    new Size(
                            size.version,
                            LongMath.saturatedAdd(size.bytes, other.bytes),
                            LongMath.saturatedAdd(size.keys, other.keys));
            return new LeaderReport(
                    nanos, appliedIndex, changeRunning, sum, requestRate, unresponsivePeerIds);
        }
    }

    private record StoreReport(
            long nanos,
            boolean writable,
            Set<Long> leaderlessRegionIds,
            List<Inconsistency> findings) {}

    private final Map<Long, LeaderReport> byRegion = new ConcurrentHashMap<>();
    private final Map<Long, StoreReport> byStore = new ConcurrentHashMap<>();
    private final LongSupplier nanoClock;
    private final long timeoutNanos;
    private final long createdNanos;

    /**
     * Creates an empty cache.
     *
     * @param timeout how long after a heartbeat a region is considered to have a leader
     */
    public RegionStatsCache(LongSupplier nanoClock, Duration timeout) {
        this.nanoClock = nanoClock;
        this.timeoutNanos = timeout.toNanos();
        this.createdNanos = nanoClock.getAsLong();
    }

    /** Records a heartbeat from the region's current leader. */
    public void update(RegionHeartbeatRequest heartbeat, TrafficRates rates) {
        LeaderReport last = byRegion.get(heartbeat.getRegion().getId());
        Size size = last == null ? Size.UNKNOWN : last.size();
        if (!heartbeat.getSizeUnknown()) {
            size =
                    new Size(
                            heartbeat.getRegion().getEpoch().getVersion(),
                            heartbeat.getApproximateSizeBytes(),
                            heartbeat.getApproximateKeys());
        }
        byRegion.put(
                heartbeat.getRegion().getId(),
                new LeaderReport(
                        nanoClock.getAsLong(),
                        heartbeat.getAppliedIndex(),
                        heartbeat.getChangeRunning(),
                        size,
                        last == null ? 0 : averageRate(last, rates),
                        heartbeat.getRegion().getPeersList().stream()
                                .map(Peer::getId)
                                .filter(heartbeat.getUnresponsivePeerIdsList()::contains)
                                .collect(Collectors.toUnmodifiableSet())));
    }

    private double averageRate(LeaderReport last, TrafficRates rates) {
        double kept = Math.exp((last.nanos() - nanoClock.getAsLong()) / RATE_SMOOTHING_NANOS);
        return kept * last.requestRate()
                + (1 - kept) * (rates.getReadsPerSecond() + rates.getWritesPerSecond());
    }

    public RegionLoad loadOf(Region region) {
        LeaderReport report = byRegion.get(region.getId());
        return report == null
                ? new RegionLoad(0, false, 0)
                : new RegionLoad(
                        report.size().bytes(),
                        report.size().version() == region.getEpoch().getVersion(),
                        Math.round(report.requestRate()));
    }

    /**
     * Counts a source's data as its target's until that is measured. Otherwise their stores would
     * seem emptier, and receive replicas.
     */
    public void merge(long sourceId, long targetId) {
        LeaderReport source = byRegion.remove(sourceId);
        if (source != null) {
            byRegion.computeIfPresent(targetId, (_, target) -> target.plus(source.size()));
        }
    }

    /** Records a heartbeat from a registered store. */
    public void update(StoreHeartbeatRequest heartbeat) {
        byStore.put(
                heartbeat.getStoreId(),
                new StoreReport(
                        nanoClock.getAsLong(),
                        heartbeat.getStats().getWritable(),
                        Set.copyOf(heartbeat.getLeaderlessRegionIdsList()),
                        heartbeat.getStats().getInconsistenciesList()));
    }

    /** Returns whether the region's leader has sent a heartbeat within the timeout. */
    public boolean hasLeader(long regionId) {
        LeaderReport report = byRegion.get(regionId);
        return report != null && nanoClock.getAsLong() - report.nanos() <= timeoutNanos;
    }

    /** Returns whether the region has a leader that reports no change in progress. */
    public boolean isUnchanging(long regionId) {
        LeaderReport report = byRegion.get(regionId);
        return report != null && !report.changeRunning() && hasLeader(regionId);
    }

    /** Returns the applied index of the region's latest heartbeat, or 0 if there was none. */
    public long appliedIndex(long regionId) {
        LeaderReport report = byRegion.get(regionId);
        return report == null ? 0 : report.appliedIndex();
    }

    /** Returns the IDs of the peers that did not respond to the leader at its last heartbeat. */
    public Set<Long> unresponsivePeerIds(long regionId) {
        LeaderReport report = byRegion.get(regionId);
        return report == null ? Set.of() : report.unresponsivePeerIds();
    }

    /**
     * Adds the statistics and the health to a stored route, and removes a leader that has stopped
     * leading.
     *
     * @param replicas the configured number of replicas
     */
    public void addTo(RegionRoute.Builder route, int replicas) {
        LeaderReport report = byRegion.get(route.getRegion().getId());
        if (report != null) {
            route.setAppliedIndex(report.appliedIndex())
                    .setApproximateSizeBytes(report.size().bytes())
                    .setApproximateKeys(report.size().keys());
        }
        if (isLeaderless(route, report)) {
            route.clearLeader()
                    .setHealth(RegionHealth.REGION_HEALTH_UNAVAILABLE)
                    .setProblem(
                            "it has no leader; a majority of its replicas on %s must be running and connected"
                                    .formatted(names(route.getRegion().getPeersList())));
        } else if (isLeaderDisputed(route)) {
            route.setHealth(RegionHealth.REGION_HEALTH_UNAVAILABLE)
                    .setProblem(
                            "its replicas differ and no majority agrees, so it rejects writes and linearizable reads");
        } else if (report != null) {
            addHealth(route, report, replicas);
        }
    }

    private boolean isLeaderDisputed(RegionRoute.Builder route) {
        StoreReport store = byStore.get(route.getLeader().getStoreId());
        Region region = route.getRegion();
        return store != null
                && store.findings().stream()
                        .filter(each ->
                                each.getRegionId() == region.getId() && !each.getRebuilding())
                        .flatMap(each -> each.getDifferingStoreIdsList().stream())
                        .anyMatch(id ->
                                region.getPeersList().stream()
                                        .anyMatch(peer -> peer.getStoreId() == id));
    }

    private boolean isLeaderless(RegionRoute.Builder route, @Nullable LeaderReport leader) {
        long lastLedNanos = leader == null ? createdNanos : leader.nanos();
        long silentNanos = nanoClock.getAsLong() - lastLedNanos;
        if (silentNanos > timeoutNanos) {
            return true;
        }
        for (Peer peer : route.getRegion().getPeersList()) {
            StoreReport store = byStore.get(peer.getStoreId());
            if (store != null
                    && store.nanos() - lastLedNanos > 0
                    && store.leaderlessRegionIds().contains(route.getRegion().getId())
                    && (peer.equals(route.getLeader()) || silentNanos > LEADER_SILENCE_NANOS)) {
                return true;
            }
        }
        return false;
    }

    private void addHealth(RegionRoute.Builder route, LeaderReport report, int replicas) {
        Region region = route.getRegion();
        int peers = region.getPeersCount();
        Predicate<Peer> isUnresponsive =
                peer -> report.unresponsivePeerIds().contains(peer.getId());
        List<Peer> unresponsive = region.getPeersList().stream().filter(isUnresponsive).toList();
        List<Peer> readOnly =
                region.getPeersList().stream()
                        .filter(isUnresponsive.negate().and(this::isReadOnly))
                        .toList();
        int working = peers - unresponsive.size() - readOnly.size();
        if (working == peers && peers >= replicas) {
            route.setHealth(RegionHealth.REGION_HEALTH_HEALTHY);
            return;
        }
        StringBuilder problem =
                new StringBuilder(
                        "%d of %d replicas can store writes"
                                .formatted(working, Math.max(peers, replicas)));
        if (!unresponsive.isEmpty()) {
            problem.append("; no response from ").append(names(unresponsive));
        }
        if (!readOnly.isEmpty()) {
            problem.append("; the disk is full or failing on ").append(names(readOnly));
        }
        route.setProblem(problem.toString())
                .setHealth(
                        working > peers / 2
                                ? RegionHealth.REGION_HEALTH_UNDER_REPLICATED
                                : RegionHealth.REGION_HEALTH_UNAVAILABLE);
    }

    private boolean isReadOnly(Peer peer) {
        StoreReport store = byStore.get(peer.getStoreId());
        return store != null && !store.writable();
    }

    private static String names(List<Peer> peers) {
        return peers.stream()
                .map(peer -> Long.toUnsignedString(peer.getStoreId()))
                .collect(Collectors.joining(", ", peers.size() == 1 ? "store " : "stores ", ""));
    }
}
