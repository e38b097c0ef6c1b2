package io.flaredb.server;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.raft.GroupState;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Decides when a starting store is ready: each of its replicas has found its leader, and has
 * applied the entries that were committed at that moment. Only then can the region tolerate the
 * loss of another replica. Not thread-safe.
 *
 * <p>The store does not wait for a region that needs stores that are not running. An operator who
 * starts one store at a time would never start them.
 */
final class ReadinessCheck {
    private static final Logger log = LoggerFactory.getLogger(ReadinessCheck.class);
    private static final LogBurstLimiter SKIP_LOG =
            new LogBurstLimiter(log, Level.WARN, "regions that cannot be joined");

    private static final long PD_QUERY_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The number of grace periods to wait if a quorum is running only when this replica is counted.
     * An election normally succeeds, but not if one of these replicas cannot vote yet.
     */
    private static final int MINIMAL_QUORUM_GRACE_PERIODS = 6;

    private static final int MAX_DESCRIBED_REGIONS = 10;

    private final StoreNode node;
    private final PdClient pd;
    private final Duration grace;
    private final LongSupplier nanoClock;
    private final Map<RegionPeer, Progress> pending = new LinkedHashMap<>();
    private long lastPdQueryNanos;

    private static final class Progress {
        private long leaderlessSinceNanos;
        private long term;
        private @Nullable CompletableFuture<Long> catchUp; // requested in that term
    }

    /**
     * Creates the check for a node that has started its replicas.
     *
     * @param grace the time in which a running quorum normally elects a leader and contacts this
     *     store. It must exceed the heartbeat interval.
     */
    ReadinessCheck(StoreNode node, PdClient pd, Duration grace, LongSupplier nanoClock) {
        this.node = node;
        this.pd = pd;
        this.grace = grace;
        this.nanoClock = nanoClock;
        this.lastPdQueryNanos = nanoClock.getAsLong();
        for (RegionPeer region : node.regions()) {
            Progress progress = new Progress();
            progress.leaderlessSinceNanos = lastPdQueryNanos;
            pending.put(region, progress);
        }
    }

    /** Advances the check and returns whether the store is ready. It may block on the PD. */
    boolean isReady() {
        long now = nanoClock.getAsLong();
        pending.keySet().retainAll(new HashSet<>(node.regions())); // some may have been removed
        pending.entrySet().removeIf(each -> isCaughtUp(each.getKey(), each.getValue(), now));
        if (now - lastPdQueryNanos >= PD_QUERY_INTERVAL_NANOS) {
            lastPdQueryNanos = now;
            try {
                skipRegionsThatCannotBeJoined(now);
            } catch (PdException e) { // the heartbeat task reports an unavailable PD
                log.debug("cannot determine which stores are running", e);
            }
        }
        return pending.isEmpty();
    }

    /** Describes what the store is waiting for. */
    String describePending() {
        String first =
                pending.keySet().stream()
                        .limit(MAX_DESCRIBED_REGIONS)
                        .map(region ->
                                region.state().leader() == null
                                        ? "region " + region.id() + " to find a leader"
                                        : "region " + region.id() + " to catch up")
                        .collect(Collectors.joining(", "));
        int more = pending.size() - MAX_DESCRIBED_REGIONS;
        return more > 0 ? first + " and " + more + " more regions" : first;
    }

    /** One request stays in flight until it completes, so later writes do not move the target. */
    private static boolean isCaughtUp(RegionPeer region, Progress progress, long now) {
        CompletableFuture<Long> catchUp = progress.catchUp;
        if (catchUp != null && catchUp.state() == CompletableFuture.State.SUCCESS) {
            return true;
        }
        GroupState state = region.state();
        if (state.leader() != null) {
            progress.leaderlessSinceNanos = now;
            if (catchUp == null
                    || catchUp.isCompletedExceptionally()
                    || progress.term != state.term()) {
                progress.term = state.term();
                progress.catchUp = region.group().catchUp();
            }
        }
        return false;
    }

    private void skipRegionsThatCannotBeJoined(long now) {
        Map<RegionPeer, Long> leaderlessNanos = new HashMap<>();
        pending.forEach((region, progress) -> {
            if (now - progress.leaderlessSinceNanos >= grace.toNanos()) {
                leaderlessNanos.put(region, now - progress.leaderlessSinceNanos);
            }
        });
        if (leaderlessNanos.isEmpty()) {
            return;
        }
        Set<Long> running = runningStores();
        leaderlessNanos.forEach((region, nanos) -> {
            String reason = reasonToSkip(region, running, nanos);
            if (reason != null) {
                SKIP_LOG.log(
                        "not waiting for region {} before reporting ready: {}",
                        region.id(),
                        reason);
                pending.remove(region);
            }
        });
    }

    /** Returns why a leaderless replica cannot rejoin its group, or null if it can. */
    private @Nullable String reasonToSkip(
            RegionPeer region, Set<Long> running, long leaderlessNanos) {
        List<Peer> members =
                pd.region(node.identity().clusterId(), region.range().startInclusive())
                        .filter(fromPd -> fromPd.getId() == region.id().value())
                        .map(Region::getPeersList)
                        .orElse(region.descriptor().getPeersList());
        if (!members.contains(region.self())) {
            return "the placement driver does not list this replica as a member";
        }
        List<String> stopped =
                members.stream()
                        .filter(peer ->
                                !peer.equals(region.self()) && !running.contains(peer.getStoreId()))
                        .map(peer -> Long.toUnsignedString(peer.getStoreId()))
                        .toList();
        int spareVotes = members.size() - stopped.size() - (members.size() / 2 + 1);
        boolean expectsLeader =
                stopped.isEmpty()
                        || spareVotes > 0
                        || (spareVotes == 0
                                && leaderlessNanos
                                        < MINIMAL_QUORUM_GRACE_PERIODS * grace.toNanos());
        return expectsLeader
                ? null
                : "it has no leader while these stores are down: "
                        + String.join(", ", stopped)
                        + "; start them";
    }

    /** Compares the heartbeat times with the latest one, because all use the PD's clock. */
    private Set<Long> runningStores() {
        List<StoreStatus> stores = pd.stores(node.identity().clusterId());
        long latestMillis =
                stores.stream().mapToLong(StoreStatus::getLastHeartbeatMs).max().orElse(0);
        return stores.stream()
                .filter(store -> latestMillis - store.getLastHeartbeatMs() < grace.toMillis())
                .map(store -> store.getStore().getId())
                .collect(Collectors.toSet());
    }
}
