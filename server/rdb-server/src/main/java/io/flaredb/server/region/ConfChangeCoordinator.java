package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs configuration changes and leadership transfers on a region's leader. Methods block until the
 * change is complete, and each region runs one change at a time. Thread-safe.
 *
 * <p>The Raft configuration is authoritative. The descriptor that clients and the placement driver
 * see is updated afterwards through the log ({@link #syncDescriptor}), even if the leader has
 * changed in between.
 */
public final class ConfChangeCoordinator {
    private static final Logger log = LoggerFactory.getLogger(ConfChangeCoordinator.class);

    private static final long FIRST_TERM = 1;
    private static final long FIRST_CONF_VERSION = 1;
    private static final int MAX_INITIAL_TRANSFERS = 3;

    /** A leader knows which voters are alive after one election timeout, which is at most 60 s. */
    private static final Duration LIVENESS_TIMEOUT = Duration.ofSeconds(90);

    private static final Duration DESCRIPTOR_UPDATE_TIMEOUT = Duration.ofSeconds(30);

    /** A lagging descriptor is updated by the next heartbeat at the latest. */
    private static final Duration DESCRIPTOR_LAG_TIMEOUT = Duration.ofSeconds(5);

    /**
     * The limit on consecutive attempts without progress. Each takes at least one election timeout.
     * Attempts stop earlier if the store is down.
     */
    private static final int MAX_CATCH_UP_ATTEMPTS = 5;

    /** An attempt that outlasts the election timeout by this much counts as progress. */
    private static final Duration PROGRESS_THRESHOLD = Duration.ofSeconds(20);

    private static final Duration BUSY_BACKOFF = Duration.ofMillis(200);
    private static final int MAX_COMPACTION_ROUNDS = 10;

    /** In-flight proposals are applied within milliseconds unless a disk stalls. */
    private static final Duration PROPOSAL_DRAIN_TIMEOUT = Duration.ofMillis(500);

    /** Added to the election timeout, after which the group aborts a transfer. */
    private static final Duration TRANSFER_MARGIN = Duration.ofSeconds(20);

    private static final long CATCH_UP_POLL_SECONDS = 5;

    /** A session expiry cutoff that matches no session, which makes the entry a no-op. */
    private static final long EXPIRE_NO_SESSIONS = 0;

    private final StoreAdminClient storeAdmin;
    private final LongSupplier newPeerIds;
    private final Duration electionTimeout;
    private volatile int configuredReplicas; // 0 until the placement driver has reported it

    /**
     * Creates a coordinator.
     *
     * @param newPeerIds allocates an unused peer ID; may block
     */
    public ConfChangeCoordinator(
            StoreAdminClient storeAdmin, LongSupplier newPeerIds, Duration electionTimeout) {
        this.storeAdmin = storeAdmin;
        this.newPeerIds = newPeerIds;
        this.electionTimeout = electionTimeout;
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
    public void transferLeader(RegionPeer region, long storeId) {
        region.checkIsLeader();
        Peer to = requirePeer(region.descriptor(), storeId);
        // The group also rejects a transfer during a change, but only after writes have been
        // paused.
        runExclusively(region, () -> transferLeader(region, to));
    }

    private Peer transferLeader(RegionPeer region, Peer to) {
        if (!isAlive(region, to)) { // a paused peer could act on the transfer whenever it resumes
            throw new ChangeRejectedException(
                    "store %s is not responding to the leader of region %s"
                            .formatted(Long.toUnsignedString(to.getStoreId()), region.id()),
                    null);
        }
        transfer(region, () -> region.group().transferLeadership(RegionDescriptors.raftPeer(to)));
        return to;
    }

    /** Runs a transfer with proposals paused, after a bounded wait for those in flight. */
    private void transfer(RegionPeer region, Supplier<CompletableFuture<Void>> startTransfer) {
        try {
            region.proposer().pauseProposals(PROPOSAL_DRAIN_TIMEOUT);
            await(region, startTransfer.get(), electionTimeout.plus(TRANSFER_MARGIN));
        } finally {
            region.proposer().resumeProposals();
        }
    }

    /**
     * Adds a replica on a store and waits, without a timeout, until it has caught up and is a
     * voter. Does nothing if the store already has a replica.
     *
     * @return the updated descriptor
     * @throws RegionException NotLeader or ServerIsBusy
     * @throws IllegalArgumentException if the store does not exist
     * @throws ChangeRejectedException if the store does not respond or rejects the replica
     * @throws ChangeFailedException if the replica does not catch up
     */
    public Region addPeer(RegionPeer region, long storeId) {
        region.checkIsLeader();
        return runExclusively(
                region,
                () -> {
                    Region before = upToDateDescriptor(region);
                    if (RegionDescriptors.peerOn(before, storeId) != null) {
                        return before;
                    }
                    return add(
                            region,
                            before,
                            Peer.newBuilder()
                                    .setId(newPeerIds.getAsLong())
                                    .setStoreId(storeId)
                                    .build());
                });
    }

    private Region add(RegionPeer region, Region before, Peer added) {
        if (before.getPeersCount() >= MembershipVerifier.MAX_PEERS) {
            throw new IllegalArgumentException(
                    "region %s has %d replicas, which is the maximum"
                            .formatted(region.id(), before.getPeersCount()));
        }
        checkNotMerging(region);
        requireSnapshotIfRangeChanged(region);
        region.setJoiningPeer(added); // the new peer's store asks for it
        try {
            createAndAddVoter(region, before, added);
        } finally {
            region.setJoiningPeer(null);
        }
        return awaitDescriptorUpdate(
                region, descriptor -> descriptor.getPeersList().contains(added));
    }

    /**
     * A new replica is created with the current range, so it must not replay a log that starts with
     * another. Once the first entry is compacted, it receives a snapshot instead.
     */
    private static void requireSnapshotIfRangeChanged(RegionPeer region) {
        // A compaction keeps the entries since the previous one, and truncates asynchronously.
        for (int round = 0; region.epochVersion() > 1 && region.hasCompleteLog(); round++) {
            if (round == MAX_COMPACTION_ROUNDS) {
                throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
            }
            await(
                    region,
                    region.propose(new RaftCommand.ExpireSessions(EXPIRE_NO_SESSIONS)),
                    DESCRIPTOR_UPDATE_TIMEOUT);
            await(region, region.group().snapshot(), DESCRIPTOR_UPDATE_TIMEOUT);
        }
    }

    /**
     * Returns the descriptor once it lists the current voters. A new leader may have applied a
     * configuration change but not its descriptor update. A peer that the old descriptor omits may
     * then already be a voter, and its replica must not be destroyed or replaced.
     *
     * @throws RegionException NotLeader, or ServerIsBusy if the descriptor is not updated in time
     */
    static Region upToDateDescriptor(RegionPeer region) {
        List<Peer> voters =
                callGroup(region, () -> region.group().voters()).stream()
                        .map(RegionDescriptors::protoPeer)
                        .toList();
        CompletableFuture<Region> synced =
                region.metadata()
                        .awaitDescriptor(descriptor ->
                                hasSamePeers(voters, descriptor.getPeersList())
                                        && !region.metadata().isMembershipAssumed());
        syncDescriptor(region);
        try {
            return synced.get(DESCRIPTOR_LAG_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            synced.cancel(false);
            throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
        } catch (ExecutionException e) {
            throw mapFailure(region, e);
        } catch (InterruptedException e) {
            throw interrupted(region, e);
        }
    }

    /**
     * Creates a replica and adds it to the configuration. The group abandons a replica that is
     * unresponsive for one election timeout during catch-up, which a process pause can cause. The
     * change is therefore retried while the store responds, and the replica keeps its data.
     *
     * <p>The replica is destroyed only if it has certainly not become a member. If the outcome is
     * unknown, the change may be in a log that a later leader commits, and the region would then
     * depend on a missing voter.
     */
    private void createAndAddVoter(RegionPeer region, Region before, Peer joining) {
        join(storeAdmin.createReplica(before, joining));
        for (int attempts = 1; ; attempts++) {
            long startNanos = System.nanoTime();
            try {
                checkNotMerging(region);
                region.checkEpochVersion(before.getEpoch().getVersion());
                awaitConfChange(
                        region, region.group().addPeer(RegionDescriptors.raftPeer(joining)));
                return;
            } catch (ChangeFailedException e) {
                if (!isNotCaughtUp(e)) {
                    throw e;
                }
                if (System.nanoTime() - startNanos
                        > PROGRESS_THRESHOLD.plus(electionTimeout).toNanos()) {
                    attempts = 0;
                }
                if (attempts == MAX_CATCH_UP_ATTEMPTS || !probeStore(before, joining)) {
                    region.setJoiningPeer(null);
                    destroyQuietly(region.descriptor(), joining);
                    throw e;
                }
            }
        }
    }

    private static boolean isNotCaughtUp(ChangeFailedException failure) {
        return failure.getCause() instanceof ExecutionException execution
                && execution.getCause() instanceof NotCaughtUpException;
    }

    /** Probes the store with {@code createReplica}, which is idempotent. */
    private boolean probeStore(Region before, Peer joining) {
        try {
            join(storeAdmin.createReplica(before, joining));
            return true;
        } catch (ChangeRejectedException | IllegalArgumentException e) {
            return false;
        }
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
    public Region removePeer(RegionPeer region, long storeId, boolean force) {
        region.checkIsLeader();
        return runExclusively(
                region,
                () -> {
                    Region before = upToDateDescriptor(region);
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
                    return remove(region, before, removed);
                });
    }

    private void checkConfiguredReplicas(RegionPeer region, Region before) {
        int configured = configuredReplicas;
        if (configured == 0) { // The next store heartbeat reports the number.
            throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
        }
        if (before.getPeersCount() <= configured) {
            throw new ChangeRejectedException(
                    ("region %s would have %d of its %d configured replicas; add another replica first,"
                                    + " or force the removal (--force)")
                            .formatted(region.id(), before.getPeersCount() - 1, configured),
                    null);
        }
    }

    /** Removes a peer. A leader instead transfers its leadership and throws NotLeader. */
    private Region remove(RegionPeer region, Region before, Peer removed) {
        checkQuorumAfterRemoval(region, before, removed);
        if (removed.equals(region.self())) {
            transferLeaderToAnyPeer(region);
            throw RegionErrors.notLeader(region, region.state().leader());
        }
        boolean isAlive = isAlive(region, removed);
        checkNotMerging(region);
        awaitConfChange(region, region.group().removePeer(RegionDescriptors.raftPeer(removed)));
        Region after =
                awaitDescriptorUpdate(
                        region, descriptor -> !descriptor.getPeersList().contains(removed));
        // An unresponsive store would block the call. It cleans up on its own later.
        if (isAlive) {
            destroyQuietly(after, removed);
        }
        return after;
    }

    /**
     * Rejects a removal that would leave no live quorum. The group would append the change anyway
     * and never elect a leader again. Adding a peer needs no such check, because a peer that has
     * just caught up is alive.
     */
    private static void checkQuorumAfterRemoval(RegionPeer region, Region before, Peer removed) {
        List<io.flaredb.raft.RaftPeer> alive = aliveVoters(region);
        List<Peer> unresponsive =
                before.getPeersList().stream()
                        .filter(peer -> !peer.equals(removed))
                        .filter(peer -> !alive.contains(RegionDescriptors.raftPeer(peer)))
                        .toList();
        int remaining = before.getPeersCount() - 1;
        if (remaining - unresponsive.size() <= remaining / 2) {
            throw new ChangeRejectedException(
                    ("removing the replica of region %s on store %s would lose"
                                    + " quorum because these stores are not responding: %s."
                                    + " Remove their replicas first, or wait until they recover")
                            .formatted(
                                    region.id(),
                                    Long.toUnsignedString(removed.getStoreId()),
                                    unresponsive.stream()
                                            .map(peer -> Long.toUnsignedString(peer.getStoreId()))
                                            .collect(Collectors.joining(", "))),
                    null);
        }
    }

    private static List<io.flaredb.raft.RaftPeer> aliveVoters(RegionPeer region) {
        return await(region, region.group().aliveVoters(), LIVENESS_TIMEOUT);
    }

    private static boolean isAlive(RegionPeer region, Peer peer) {
        return aliveVoters(region).contains(RegionDescriptors.raftPeer(peer));
    }

    private static <T> T callGroup(RegionPeer region, Supplier<T> call) {
        try {
            return call.get();
        } catch (RaftFailure e) {
            throw RegionErrors.of(region, e);
        }
    }

    /**
     * Transfers leadership to any other peer.
     *
     * @throws RegionException NotLeader
     * @throws ChangeFailedException if no peer became leader within an election timeout
     */
    public void transferLeaderToAnyPeer(RegionPeer region) {
        transfer(region, () -> region.group().transferLeadership());
    }

    /**
     * Transfers leadership of a new region to its first peer, if that peer is alive. The placement
     * driver orders the peers so that this spreads leaders across stores. There are few attempts
     * because writes are rejected during each.
     */
    public void transferToPreferredLeader(RegionPeer region) {
        Region descriptor = region.descriptor();
        Peer first = descriptor.getPeers(0);
        boolean isNew =
                region.state().term() == FIRST_TERM
                        && descriptor.getEpoch().getConfVersion() == FIRST_CONF_VERSION;
        if (isNew
                && !first.equals(region.self())
                && region.countInitialTransfer() <= MAX_INITIAL_TRANSFERS) {
            try {
                transferLeader(region, first.getStoreId());
            } catch (RegionException | ChangeRejectedException | ChangeFailedException e) {
                log.debug("region {}: transfer to the preferred leader failed", region.id(), e);
            }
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
    public void replace(RegionPeer region, ReplacePeer replace) {
        region.checkIsLeader();
        runExclusively(
                region,
                () -> {
                    Region descriptor = upToDateDescriptor(region);
                    if ((replace.hasEpoch() && !replace.getEpoch().equals(descriptor.getEpoch()))
                            || (replace.hasRemove()
                                    && !descriptor.getPeersList().contains(replace.getRemove()))) {
                        return descriptor;
                    }
                    if (replace.hasAdd()
                            && RegionDescriptors.peerOn(descriptor, replace.getAdd().getStoreId())
                                    == null) {
                        descriptor = add(region, descriptor, replace.getAdd());
                    }
                    if (!replace.hasRemove()) {
                        return descriptor;
                    }
                    checkDispensable(region, replace.getRemove(), replace.getReplicas());
                    return remove(region, descriptor, replace.getRemove());
                });
    }

    /** The placement driver's metadata may be wrong, so the leader checks the redundancy itself. */
    private static void checkDispensable(RegionPeer region, Peer peer, int replicas) {
        List<io.flaredb.raft.RaftPeer> alive = aliveVoters(region);
        if (alive.contains(RegionDescriptors.raftPeer(peer))
                && (replicas == 0 || alive.size() <= replicas)) {
            throw new ChangeRejectedException(
                    "not removing the replica of region %s on store %s because it is responding and too few other replicas are"
                            .formatted(region.id(), Long.toUnsignedString(peer.getStoreId())),
                    null);
        }
    }

    /**
     * Proposes a descriptor update if the descriptor differs from the Raft configuration. Call it
     * whenever the leader or the configuration changes. Does nothing on a follower.
     */
    public static void syncDescriptor(RegionPeer region) {
        Region descriptor = region.descriptor();
        if (!region.isLeader()) {
            return;
        }
        List<Peer> members =
                region.group().members().voters().stream()
                        .map(RegionDescriptors::protoPeer)
                        .toList();
        boolean synced =
                hasSamePeers(members, descriptor.getPeersList())
                        && !region.metadata().isMembershipAssumed();
        // A descriptor without the leader would make the leader delete its replica.
        if (!members.contains(region.self()) || synced) {
            return;
        }
        RegionEpoch epoch = descriptor.getEpoch();
        Region next =
                descriptor.toBuilder()
                        .setEpoch(epoch.toBuilder().setConfVersion(epoch.getConfVersion() + 1))
                        .clearPeers()
                        .addAllPeers(members)
                        .build();
        region.propose(new RaftCommand.UpdateRegion(Bytes.wrap(next.toByteArray())));
    }

    private static boolean hasSamePeers(List<Peer> first, List<Peer> second) {
        return first.size() == second.size() && first.containsAll(second);
    }

    private static Region awaitDescriptorUpdate(RegionPeer region, Predicate<Region> condition) {
        CompletableFuture<Region> synced = region.metadata().awaitDescriptor(condition);
        syncDescriptor(region);
        return await(region, synced, DESCRIPTOR_UPDATE_TIMEOUT);
    }

    /**
     * Both regions of a merge must stay on the same stores. Only a leader has applied all steps.
     */
    static void checkNotMerging(RegionPeer region) {
        region.checkIsLeader();
        if (region.mergePhase() != MergePhase.NONE) {
            throw RegionErrors.serverIsBusy(
                    BUSY_BACKOFF, "region " + region.id() + " is being merged");
        }
    }

    /** Runs a change, or throws ServerIsBusy if the region is already running one. */
    static <T> T runExclusively(RegionPeer region, Supplier<T> change) {
        if (!region.tryBeginChange()) {
            throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
        }
        try {
            return change.get();
        } finally {
            region.endChange();
        }
    }

    private void destroyQuietly(Region region, Peer removed) {
        try {
            join(storeAdmin.destroyReplica(region, removed));
        } catch (RuntimeException e) {
            // The peer is no longer a member. Its store will detect that and destroy the replica.
            log.info(
                    "could not destroy replica {} of region {}: {}",
                    removed,
                    region.getId(),
                    messageOf(e));
        }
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

    /**
     * Waits for a configuration change without a timeout. The group accepts no other change in the
     * meantime, and a new replica that is receiving a snapshot must not be recreated. The wait ends
     * because the group abandons an unresponsive replica and a leader without a majority steps
     * down.
     */
    private static void awaitConfChange(RegionPeer region, CompletableFuture<Void> change) {
        while (true) {
            try {
                change.get(CATCH_UP_POLL_SECONDS, TimeUnit.SECONDS);
                return;
            } catch (TimeoutException e) {
                // SOFAJRaft checks whether a new replica has caught up only after an append, and
                // can miss the moment. An idle region needs another entry to trigger the check
                // again.
                region.propose(new RaftCommand.ExpireSessions(EXPIRE_NO_SESSIONS));
            } catch (ExecutionException e) {
                throw mapFailure(region, e);
            } catch (InterruptedException e) {
                throw interrupted(region, e);
            }
        }
    }

    /** Waits for a future, and cancels it after {@code timeout}. */
    static <T> T await(RegionPeer region, CompletableFuture<T> future, Duration timeout) {
        try {
            return future.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException e) {
            throw mapFailure(region, e);
        } catch (TimeoutException e) {
            future.cancel(false);
            throw new ChangeFailedException(
                    "region %s: the change did not finish within %s"
                            .formatted(region.id(), timeout),
                    e);
        } catch (InterruptedException e) {
            throw interrupted(region, e);
        }
    }

    /** Returns a region error if the change never started, and otherwise a failed change. */
    static RuntimeException mapFailure(RegionPeer region, ExecutionException e) {
        Throwable failure = e.getCause() == null ? e : e.getCause();
        return RegionErrors.of(region, failure) instanceof RegionException rejected
                ? rejected
                : new ChangeFailedException("region " + region.id() + ": " + messageOf(failure), e);
    }

    private static RuntimeException interrupted(RegionPeer region, InterruptedException e) {
        Thread.currentThread().interrupt();
        return new ChangeFailedException("region " + region.id() + ": interrupted", e);
    }

    private static String messageOf(Throwable failure) {
        return failure.getMessage() == null ? failure.toString() : failure.getMessage();
    }

    private static void join(CompletableFuture<?> call) {
        try {
            call.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        }
    }
}
