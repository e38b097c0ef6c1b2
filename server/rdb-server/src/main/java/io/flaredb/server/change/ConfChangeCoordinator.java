package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Runs configuration changes and leadership transfers on a region's leader. Each region runs one
 * change at a time. Thread-safe. The documented exceptions fail the futures.
 */
public final class ConfChangeCoordinator {

    private static final long FIRST_TERM = 1;
    private static final int MAX_INITIAL_TRANSFERS = 3;

    private final ChangeContext context;
    private final Multiset<RegionId> initialTransfers = HashMultiset.create(); // loop only
    private final LongSupplier newPeerIds;
    private final NamespaceGuard guard;
    private volatile int configuredReplicas; // 0 until the placement driver has reported it

    /**
     * Creates a coordinator.
     *
     * @param newPeerIds allocates an unused peer ID; may block
     */
    public ConfChangeCoordinator(
            ChangeContext context, LongSupplier newPeerIds, NamespaceGuard guard) {
        this.guard = guard;
        this.context = context;
        this.newPeerIds = newPeerIds;
    }

    /** Sets the number of replicas below which {@link #removePeer} must be forced. */
    public void setConfiguredReplicas(int replicas) {
        configuredReplicas = replicas;
    }

    /**
     * Transfers leadership to the peer on a store.
     *
     * @throws RegionException NotLeader or ServerIsBusy
     * @throws IllegalArgumentException if the region has no peer on that store
     * @throws ChangeRejectedException if the store is not responding
     * @throws ChangeFailedException if the peer has not become leader. It may still do so later.
     */
    public CompletableFuture<?> transferLeader(RegionPeer region, long storeId) {
        // The group also rejects a transfer during a change, but only after writes have paused.
        return context.runExclusively(
                region,
                () ->
                        new LeaderTransfer(
                                        context, region, requirePeer(region.descriptor(), storeId))
                                .start());
    }

    /** Runs a procedure that maps the current descriptor to the new one. */
    private CompletableFuture<Region> change(RegionPeer region, UnaryOperator<Region> procedure) {
        Supplier<Region> whenSynced =
                () -> procedure.apply(await(DescriptorSync.synced(context.loop, region)));
        return context.runExclusively(region, () -> context.loop.start(whenSynced));
    }

    /**
     * Adds a replica on a store and waits, without a timeout, until it has caught up and is a
     * voter. Does nothing if the store already has a replica.
     *
     * @return the updated descriptor
     * @throws RegionException NotLeader or ServerIsBusy
     * @throws IllegalArgumentException if the store does not exist
     * @throws ChangeRejectedException if the store does not respond or rejects the replica, or if
     *     the {@link NamespaceGuard} denies a copy
     * @throws ChangeFailedException if the replica does not catch up
     */
    public CompletableFuture<Region> addPeer(RegionPeer region, long storeId) {
        Supplier<Peer> newPeer =
                () -> {
                    region.dispute().check();
                    String denial = guard.findDenial(region.range());
                    if (denial != null) {
                        throw new ChangeRejectedException(denial);
                    }
                    return Peer.newBuilder()
                            .setId(newPeerIds.getAsLong())
                            .setStoreId(storeId)
                            .build();
                };
        return change(
                region,
                before ->
                        RegionDescriptors.peerOn(before, storeId) != null
                                ? before
                                : add(region, before, await(context.loop.offload(newPeer))));
    }

    private Region add(RegionPeer region, Region before, Peer peer) {
        return await(new PeerAddition(context, region, before, peer).start());
    }

    /**
     * Removes the replica on a store and deletes its data. If that replica is the leader, transfers
     * leadership and redirects the caller to the new leader.
     *
     * @param force whether the region may have fewer replicas than configured afterwards
     * @return the updated descriptor
     * @throws RegionException NotLeader or ServerIsBusy. Without {@code force}, the store is busy
     *     until it knows the configured number of replicas.
     * @throws IllegalArgumentException if it is the only replica
     * @throws ChangeRejectedException if too few replicas would remain, or if the remaining live
     *     replicas would not form a quorum
     * @throws ChangeFailedException if the change is not committed
     */
    public CompletableFuture<Region> removePeer(RegionPeer region, long storeId, boolean force) {
        return change(
                region,
                before -> {
                    Peer removed = RegionDescriptors.peerOn(before, storeId);
                    if (removed == null) {
                        return before;
                    }
                    if (before.getPeersCount() == 1) {
                        throw new IllegalArgumentException(
                                "store %s has the only replica of region %s; add another replica first"
                                        .formatted(Long.toUnsignedString(storeId), region.id()));
                    }
                    if (!force) {
                        checkConfiguredReplicas(region, before);
                    }
                    return await(new PeerRemoval(context, region, before, removed, 0).start());
                });
    }

    private void checkConfiguredReplicas(RegionPeer region, Region before) {
        int configured = configuredReplicas;
        if (configured == 0) { // The next store heartbeat reports the number.
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "the store has not learned the number of replicas from the placement driver yet");
        }
        if (before.getPeersCount() <= configured) {
            String alternative = region.dispute().isOpen() ? "" : "add another replica first, or ";
            throw new ChangeRejectedException(
                    "region %s would have %d of its %d configured replicas; %sforce the removal (--force)"
                            .formatted(
                                    region.id(),
                                    before.getPeersCount() - 1,
                                    configured,
                                    alternative));
        }
    }

    /**
     * Transfers leadership to any other peer.
     *
     * @throws RegionException NotLeader
     * @throws ChangeFailedException if no peer became leader within an election timeout
     */
    public CompletableFuture<?> transferLeaderToAnyPeer(RegionPeer region) {
        return context.loop.submit(new LeaderTransfer(context, region, null)::start);
    }

    /**
     * Transfers leadership of a new region to its first peer, if that peer is alive. The placement
     * driver orders the peers so that this spreads leaders across stores. There are few attempts
     * because writes are rejected during each. Loop only.
     */
    public void transferToPreferredLeader(RegionPeer region) {
        Region descriptor = region.descriptor();
        Peer first = descriptor.getPeers(0);
        boolean isNew =
                region.state().term() == FIRST_TERM
                        && descriptor.getEpoch().getConfVersion()
                                == RegionDescriptors.FIRST_CONF_VERSION;
        if (isNew
                && !first.equals(region.self())
                && initialTransfers.add(region.id(), 1) < MAX_INITIAL_TRANSFERS) {
            transferLeader(region, first.getStoreId());
        }
    }

    /**
     * Executes a scheduler's instruction by adding the new peer and then removing the old one.
     * Either may be absent. Completed stages are skipped, and an instruction for another epoch is
     * ignored.
     *
     * <p>A single joint change would be unsafe. Until it commits, the leader confirms its
     * leadership only with a quorum of the new configuration, while the old configuration could
     * elect another leader.
     *
     * @throws RegionException NotLeader or ServerIsBusy
     * @throws ChangeRejectedException if the new store does not respond or rejects the replica, if
     *     the old peer is responding and too few others are, or if the remaining live replicas
     *     would not form a quorum
     * @throws ChangeFailedException if the new replica does not catch up or a change is not
     *     committed
     */
    public CompletableFuture<Region> replace(RegionPeer region, ReplacePeer replace) {
        return change(region, before -> replace(region, before, replace));
    }

    private Region replace(RegionPeer region, Region before, ReplacePeer replace) {
        Region current = before;
        if ((replace.hasEpoch() && !replace.getEpoch().equals(before.getEpoch()))
                || (replace.hasRemove() && !before.getPeersList().contains(replace.getRemove()))) {
            return current;
        }
        if (replace.hasAdd()
                && RegionDescriptors.peerOn(before, replace.getAdd().getStoreId()) == null) {
            current = add(region, before, replace.getAdd());
        }
        if (!replace.hasRemove()) {
            return current;
        }
        // The placement driver's metadata may be wrong, so the leader checks the redundancy itself.
        int minAlive = replace.getReplicas() == 0 ? Integer.MAX_VALUE : replace.getReplicas();
        return await(
                new PeerRemoval(context, region, current, replace.getRemove(), minAlive).start());
    }

    private static Peer requirePeer(Region region, long storeId) {
        Peer peer = RegionDescriptors.peerOn(region, storeId);
        if (peer == null) {
            throw new IllegalArgumentException(
                    "region %s has no replica on store %s"
                            .formatted(
                                    Long.toUnsignedString(region.getId()),
                                    Long.toUnsignedString(storeId)));
        }
        return peer;
    }
}
