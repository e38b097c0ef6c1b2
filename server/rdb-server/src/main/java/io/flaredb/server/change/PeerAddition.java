package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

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

    PeerAddition(ChangeContext context, RegionPeer region, Region before, Peer added) {
        super(context, region, before, added);
    }

    @Override
    Region run() {
        if (before.getPeersCount() >= MembershipVerifier.MAX_PEERS) {
            throw new IllegalArgumentException(
                    "region %s has %d replicas, which is the maximum"
                            .formatted(region.id(), before.getPeersCount()));
        }
        checkNotMerging(region);
        compactIfRangeChanged();
        context.joiningPeers.put(region, peer);
        try {
            await("CREATING_REPLICA", context.otherStores.createReplica(before, peer));
            addVoter();
        } finally {
            context.joiningPeers.remove(region);
        }
        return awaitDescriptor(true);
    }

    /**
     * A new replica is created with the current range, so it must not replay a log that starts with
     * another. Once the first entry is compacted, it receives a snapshot instead.
     */
    private void compactIfRangeChanged() {
        // A compaction keeps the entries since the previous one, and truncates asynchronously.
        for (int round = 0; region.epochVersion() > 1 && region.hasCompleteLog(); round++) {
            if (round == MAX_COMPACTION_ROUNDS) {
                throw RegionErrors.serverIsBusy(
                        RejectionReason.CHANGE_NOT_READY,
                        "region %s has not compacted its log since its last split or merge yet"
                                .formatted(region.id()));
            }
            var compacted =
                    region.propose(NO_OP).thenComposeAsync(_ -> region.group().snapshot(), loop);
            awaitRaft("COMPACTING_LOG", loop.within(LOG_TIMEOUT, compacted));
        }
    }

    /**
     * The replica is destroyed only if it has certainly not become a member. If the outcome is
     * unknown, the change may be in a log that a later leader commits, and the region would then
     * depend on a missing voter.
     */
    private void addVoter() {
        long progressNanos = PROGRESS_THRESHOLD.plus(context.electionTimeout).toNanos();
        int attempts = 0;
        while (true) {
            checkPeersUnchanged();
            region.checkEpochVersion(before.getEpoch().getVersion());
            long startNanos = loop.scheduler().nanoTime();
            try {
                awaitCommit(
                        "CATCHING_UP", region.group().addPeer(RegionDescriptors.raftPeer(peer)));
                return;
            } catch (RuntimeException e) {
                if (!(e.getCause() instanceof NotCaughtUpException)) {
                    throw e;
                }
                attempts =
                        loop.scheduler().nanoTime() - startNanos > progressNanos ? 0 : attempts + 1;
                if (attempts == MAX_CATCH_UP_ATTEMPTS || !probeStore()) {
                    context.joiningPeers.remove(region); // or its store would keep the replica
                    destroyReplica("ABANDONING_REPLICA", region.descriptor());
                    throw e;
                }
            }
        }
    }

    /** Returns whether the new replica's store responds. */
    private boolean probeStore() {
        try {
            await("PROBING_STORE", context.otherStores.createReplica(before, peer));
            return true;
        } catch (RuntimeException _) {
            return false;
        }
    }
}
