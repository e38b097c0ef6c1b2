package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Repairs the effects of a split or merge that a store has skipped through a snapshot: it creates
 * the missing replicas of a child on other stores, and removes merged regions from this one.
 * Control loop only.
 */
public final class ReplicaReconciler {
    private static final Logger log = LoggerFactory.getLogger(ReplicaReconciler.class);
    private static final long OWN_STORE = 0;

    private final ControlLoop loop;
    private final PeerRegistry regions;
    private final MembershipVerifier verifier;
    private final StoreAdminClient storeAdmin;
    private final Function<Bytes, Optional<Region>> routes;
    private final Set<Long> busyStores = new HashSet<>();

    /** The unresponsive peers that are known to exist. */
    private final Set<Peer> existing = new HashSet<>();

    private final LogRateLimiter warnings = new LogRateLimiter();
    private CompletableFuture<?> peerSearch = CompletableFuture.completedFuture(null);
    private Set<RegionPeer> stalled = Set.of(); // as of the last sweep

    /**
     * Creates a reconciler.
     *
     * @param routes returns PD's descriptor of the region with a key, or none if PD is unavailable;
     *     may block
     */
    public ReplicaReconciler(
            ControlLoop loop,
            PeerRegistry regions,
            MembershipVerifier verifier,
            StoreAdminClient storeAdmin,
            Function<Bytes, Optional<Region>> routes) {
        this.loop = loop;
        this.regions = regions;
        this.verifier = verifier;
        this.storeAdmin = storeAdmin;
        this.routes = routes;
    }

    /** Starts the work that is due, without waiting for it. */
    void sweep() {
        Set<RegionPeer> before = stalled;
        stalled =
                regions.all().stream()
                        .filter(each ->
                                each.state().leader() == null || each.mergePhase().isFrozen())
                        .collect(Collectors.toSet());
        Set<RegionPeer> suspects =
                stalled.stream().filter(before::contains).collect(Collectors.toSet());
        if (!suspects.isEmpty()) {
            startFor(OWN_STORE, suspects, this::removeIfMerged);
        }

        if (peerSearch.isDone()) {
            peerSearch =
                    loop.offload(() -> findSilentPeers(suspects))
                            .thenAcceptAsync(this::createMissing, loop)
                            .whenComplete((_, failure) -> logFailure(failure));
        }
    }

    /** Runs off the loop, because a Raft group blocks its callers while it saves a vote. */
    private Map<Peer, Region> findSilentPeers(Set<RegionPeer> suspects) {
        Map<Peer, Region> silent = new LinkedHashMap<>();
        for (RegionPeer replica : regions.all()) {
            if (replica.epochVersion() > 1
                    && replica.isRunning()
                    && !replica.mergePhase().isFrozen()) {
                Region descriptor = replica.descriptor();
                List<Long> unresponsive =
                        replica.isLeader() ? replica.unresponsivePeerIds() : List.of();
                descriptor.getPeersList().stream()
                        .filter(peer ->
                                !peer.equals(replica.self())
                                        && (suspects.contains(replica)
                                                || unresponsive.contains(peer.getId())))
                        .forEach(peer -> silent.put(peer, descriptor));
            }
        }
        return silent;
    }

    private void createMissing(Map<Peer, Region> silent) {
        existing.retainAll(silent.keySet());
        silent.entrySet().stream()
                .filter(each -> !existing.contains(each.getKey()))
                .collect(Collectors.groupingBy(each -> each.getKey().getStoreId()))
                .forEach((store, peers) -> startFor(store, peers, this::createIfMissing));
    }

    private void removeIfMerged(RegionPeer replica) {
        var hint = await(loop.offload(() -> routes.apply(replica.range().startInclusive())));
        verifier.removeIfMerged(replica, hint.orElse(replica.descriptor()));
    }

    /** Throws if the store is unreachable, which skips its other peers. */
    private void createIfMissing(Map.Entry<Peer, Region> silent) {
        var created = storeAdmin.createReplica(silent.getValue(), silent.getKey());
        try {
            await(created);
            existing.add(silent.getKey());
        } catch (RuntimeException e) {
            if (!storeAdmin.hasResponded(e)) {
                throw e;
            }
        }
    }

    /** Handles the items in one procedure, unless earlier work for the store is still in flight. */
    private <T> void startFor(long store, Collection<T> items, Consumer<T> work) {
        if (!busyStores.add(store)) {
            return;
        }
        loop.spawn(() -> items.forEach(work))
                .whenCompleteAsync(
                        (_, failure) -> {
                            busyStores.remove(store);
                            logFailure(failure);
                        },
                        loop);
    }

    /** An unavailable or removed store is expected, and the health check reports it. */
    private void logFailure(@Nullable Throwable failure) {
        if (failure == null) {
            return;
        }
        Throwable cause = Futures.unwrap(failure);
        boolean isExpected =
                cause instanceof ChangeRejectedException
                        || cause instanceof ChangeFailedException
                        || cause instanceof IllegalArgumentException;
        log.atLevel(!isExpected && warnings.isDue() ? Level.WARN : Level.DEBUG)
                .setCause(cause)
                .log("reconciling replicas failed and will be retried");
    }
}
