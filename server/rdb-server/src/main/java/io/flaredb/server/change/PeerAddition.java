package io.flaredb.server.change;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;

/**
 * Creates a replica and makes it a voter. The group abandons a replica that is unresponsive for one
 * election timeout during catch-up, which a process pause can cause. The change is therefore
 * retried while the store responds, and the replica keeps its data.
 */
final class PeerAddition extends ConfChange {
    /**
     * The limit on consecutive attempts without progress. Each takes at least one election timeout.
     * Attempts stop earlier if the store is down.
     */
    private static final int MAX_CATCH_UP_ATTEMPTS = 5;

    /** An attempt that outlasts the election timeout by this much counts as progress. */
    private static final Duration PROGRESS_THRESHOLD = Duration.ofSeconds(20);

    private static final int MAX_COMPACTION_ROUNDS = 10;

    private enum State {
        COMPACTING_LOG,
        CREATING_REPLICA,
        CATCHING_UP,
        PROBING_STORE,
        ABANDONING_REPLICA,
        UPDATING_DESCRIPTOR
    }

    private int compactions;
    private int attempts;
    private long attemptStartNanos;

    PeerAddition(ChangeContext context, RegionPeer region, Region before, Peer added) {
        super(context, region, before, added);
    }

    @Override
    protected void begin() {
        if (before.getPeersCount() >= MembershipVerifier.MAX_PEERS) {
            throw new IllegalArgumentException(
                    "region %s has %d replicas, which is the maximum"
                            .formatted(region.id(), before.getPeersCount()));
        }
        checkNotMerging(region);
        compactIfRangeChanged();
    }

    /**
     * A new replica is created with the current range, so it must not replay a log that starts with
     * another. Once the first entry is compacted, it receives a snapshot instead.
     */
    private void compactIfRangeChanged() {
        if (region.epochVersion() <= 1 || !region.hasCompleteLog()) {
            createReplica();
            return;
        }
        // A compaction keeps the entries since the previous one, and truncates asynchronously.
        if (compactions++ == MAX_COMPACTION_ROUNDS) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "region %s has not compacted its log since its last split or merge yet"
                            .formatted(region.id()));
        }
        var compacted =
                region.propose(NO_OP).thenComposeAsync(_ -> region.group().snapshot(), loop);
        enter(State.COMPACTING_LOG, inRaft(LOG_TIMEOUT, compacted), this::compactIfRangeChanged);
    }

    private void createReplica() {
        context.joiningPeers.put(region, peer);
        enter(
                State.CREATING_REPLICA,
                context.otherStores.createReplica(before, peer),
                this::addVoter);
    }

    private void addVoter() {
        checkPeersUnchanged();
        region.checkEpochVersion(before.getEpoch().getVersion());
        attemptStartNanos = loop.scheduler().nanoTime();
        enter(
                State.CATCHING_UP,
                committed(region.group().addPeer(RegionDescriptors.raftPeer(peer))),
                this::updateDescriptor,
                this::onNotAdded);
    }

    private void updateDescriptor() {
        context.joiningPeers.remove(region);
        enter(State.UPDATING_DESCRIPTOR, updatedDescriptor(true), this::finish);
    }

    /**
     * The replica is destroyed only if it has certainly not become a member. If the outcome is
     * unknown, the change may be in a log that a later leader commits, and the region would then
     * depend on a missing voter.
     */
    private void onNotAdded(Throwable failure) {
        long nanos = loop.scheduler().nanoTime() - attemptStartNanos;
        attempts =
                nanos > PROGRESS_THRESHOLD.plus(context.electionTimeout).toNanos()
                        ? 0
                        : attempts + 1;
        if (!(failure.getCause() instanceof NotCaughtUpException)) {
            fail(failure);
        } else if (attempts == MAX_CATCH_UP_ATTEMPTS) {
            abandon(failure);
        } else {
            enter(
                    State.PROBING_STORE,
                    context.otherStores.createReplica(before, peer),
                    this::addVoter,
                    _ -> abandon(failure));
        }
    }

    private void abandon(Throwable failure) {
        context.joiningPeers.remove(region);
        enter(State.ABANDONING_REPLICA, destroyReplica(region.descriptor()), () -> fail(failure));
    }

    @Override
    protected void cleanUp() {
        context.joiningPeers.remove(region);
    }
}
