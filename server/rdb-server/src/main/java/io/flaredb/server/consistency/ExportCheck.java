package io.flaredb.server.consistency;

import io.flaredb.net.flow.Futures;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.consistency.ReplicaComparison.Verdict;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Checks a replica before it sends a snapshot. A copy of unnoticed damage would count as a second
 * vote, and the next check would then rebuild the correct replica from the damaged ones.
 *
 * <p>A check is a log entry, and the region may need the snapshot to commit any. The snapshot is
 * therefore also sent if no check is possible. The result is whether there is a verdict.
 */
final class ExportCheck extends Procedure<Boolean> {
    /** Bounds the attempts to commit a check. It does not bound the time to compute a checksum. */
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private static final Duration RETRY_DELAY = Duration.ofMillis(500);

    private enum State {
        COMMITTING,
        COMPUTING,
        COMPARING,
        WAITING
    }

    private final RegionPeer replica;
    private final long receiverStoreId;
    private final ConsistencyChecker checker;
    private final long deadlineNanos;
    private @Nullable CompletableFuture<Long> request; // until its result is used

    ExportCheck(
            ControlLoop loop,
            RegionPeer replica,
            long receiverStoreId,
            ConsistencyChecker checker) {
        super(loop, replica.id());
        this.replica = replica;
        this.receiverStoreId = receiverStoreId;
        this.checker = checker;
        this.deadlineNanos = loop.scheduler().nanoTime() + TIMEOUT.toNanos();
    }

    @Override
    protected void begin() {
        if (!replica.differingStoreIds().isEmpty()) {
            finish(true);
        } else if (loop.scheduler().nanoTime() - deadlineNanos >= 0
                || !hasQuorumWithoutReceiver()) {
            finish(false);
        } else {
            awaitCommit();
        }
    }

    /** Waits only briefly, because the quorum may be lost meanwhile. */
    private void awaitCommit() {
        if (request == null || request.isCompletedExceptionally()) {
            request = Futures.started(() -> checker.request(replica));
        }
        enter(
                State.COMMITTING,
                loop.within(RETRY_DELAY, request),
                this::awaitChecksum,
                failure -> retry());
    }

    /** Only the leader knows of unresponsive peers. */
    private boolean hasQuorumWithoutReceiver() {
        List<Long> unresponsive = replica.unresponsivePeerIds();
        long available =
                replica.descriptor().getPeersList().stream()
                        .filter(peer -> peer.getStoreId() != receiverStoreId)
                        .filter(peer -> !unresponsive.contains(peer.getId()))
                        .count();
        boolean hasLeader = replica.isElected() || replica.state().leader() != null;
        return hasLeader && available > Math.max(1, replica.descriptor().getPeersCount() / 2);
    }

    private void awaitChecksum(long checkId) {
        request = null;
        enter(State.COMPUTING, replica.checksum(checkId), this::compare, failure -> retry());
    }

    private void compare(ChecksumResults.Result own) {
        enter(State.COMPARING, checker.compare(replica, own), this::onVerdict);
    }

    private void onVerdict(Verdict verdict) {
        if (verdict == Verdict.INCOMPLETE) {
            retry();
        } else {
            finish(true);
        }
    }

    private void retry() {
        Executor later = loop.scheduler().delayedExecutor(RETRY_DELAY);
        enter(State.WAITING, CompletableFuture.runAsync(() -> {}, later), this::begin);
    }
}
