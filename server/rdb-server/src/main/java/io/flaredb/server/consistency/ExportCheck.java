package io.flaredb.server.consistency;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.net.flow.Futures;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.server.consistency.ReplicaComparison.Verdict;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Checks a replica before it sends a snapshot. A copy of unnoticed damage would count as a second
 * vote, and the next check would then rebuild the correct replica from the damaged ones.
 *
 * <p>A check is a log entry, and the region may need the snapshot to commit any. The snapshot is
 * therefore also sent if no check is possible, but that copy does not count in comparisons until a
 * later check confirms it. The result is whether the replica is confirmed.
 */
final class ExportCheck {
    private static final LogBurstLimiter UNCHECKED_LOG =
            new LogBurstLimiter(
                    LoggerFactory.getLogger(ExportCheck.class), Level.INFO, "unchecked snapshots");

    /** Bounds the time to commit one check, but not the time to compute and compare checksums. */
    private static final Duration COMMIT_TIMEOUT = Duration.ofSeconds(10);

    /** A check has no verdict if too many peers restart or are busy with other checks. */
    private static final int MAX_CHECKS = 5;

    /** Lets those other checks finish. */
    private static final Duration RETRY_DELAY = Duration.ofSeconds(3);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    private final ControlLoop loop;
    private final RegionPeer replica;
    private final long receiverStoreId;
    private final ConsistencyChecker checker;
    private final CompletableFuture<Boolean> isConfirmed = new CompletableFuture<>();
    private CompletableFuture<?> request = CompletableFuture.completedFuture(true);
    private CompletableFuture<?> comparison = request;
    private int committedChecks;
    private long commitDeadlineNanos;

    ExportCheck(
            ControlLoop loop,
            RegionPeer replica,
            long receiverStoreId,
            ConsistencyChecker checker) {
        this.loop = loop;
        this.replica = replica;
        this.receiverStoreId = receiverStoreId;
        this.checker = checker;
    }

    /**
     * Polls, because the quorum can be lost at any step, and nothing signals that. Call it in a
     * procedure.
     */
    boolean run() {
        restartCommitTimeout();
        while (true) {
            poll();
            try {
                return await("CHECKING", loop.within(POLL_INTERVAL, isConfirmed));
            } catch (CompletionException _) {
                // The interval has elapsed.
            }
        }
    }

    private void restartCommitTimeout() {
        commitDeadlineNanos = loop.scheduler().nanoTime() + COMMIT_TIMEOUT.toNanos();
    }

    private void poll() {
        boolean isExhausted =
                committedChecks == MAX_CHECKS
                        || loop.scheduler().nanoTime() - commitDeadlineNanos >= 0;
        if (!replica.dispute().differingStoreIds().isEmpty()) {
            isConfirmed.complete(false);
        } else if (!canCheck() || (isExhausted && comparison.isDone())) {
            if (isConfirmed.complete(false) && replica.descriptor().getPeersCount() > 2) {
                UNCHECKED_LOG.log(
                        "region {}: sending a snapshot to store {} without a consistency check, because too few replicas can take part",
                        replica.id(),
                        Long.toUnsignedString(receiverStoreId));
            }
        } else if (request.isDone() && comparison.isDone() && !isConfirmed.isDone()) {
            request =
                    Futures.started(() -> checker.request(replica))
                            .thenAcceptAsync(this::compare, loop);
        }
    }

    /** A frozen region applies no check. */
    private boolean canCheck() {
        return otherWitnesses() >= Math.max(1, replica.descriptor().getPeersCount() / 2)
                && (replica.isElected() || !replica.query(RaftGroup::hasLostQuorum, true))
                && !replica.mergePhase().isFrozen();
    }

    /** Counts the peers that can append a check, except the receiver. Only the leader knows. */
    private long otherWitnesses() {
        List<RaftPeer> otherPeers =
                replica.descriptor().getPeersList().stream()
                        .filter(peer -> !peer.equals(replica.self()))
                        .map(RegionDescriptors::raftPeer)
                        .toList();
        return replica.query(RaftGroup::followersWithDiskSpace, otherPeers).stream()
                .filter(peer -> peer.storeId() != receiverStoreId)
                .count();
    }

    /** A live peer that has missed the check may be removed after this snapshot, so retry. */
    private boolean isFinal(Verdict verdict) {
        return verdict == Verdict.UNCONFIRMED
                ? otherWitnesses() < replica.descriptor().getPeersCount() - 1
                : verdict != Verdict.INCOMPLETE;
    }

    private void compare(long checkId) {
        committedChecks++;
        comparison =
                replica.checksum(checkId)
                        .thenComposeAsync(own -> checker.compare(replica, own), loop)
                        .thenAccept(verdict -> {
                            if (isFinal(verdict)) {
                                isConfirmed.complete(verdict == Verdict.CONSISTENT);
                            }
                        })
                        .whenCompleteAsync(
                                (done, failure) -> restartCommitTimeout(),
                                task -> loop.schedule(RETRY_DELAY, task));
    }
}
