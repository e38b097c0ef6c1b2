package io.flaredb.pd.replication;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.ReadIndexBatcher;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;

/**
 * Confirms a term's leadership for batches of requests, without relying on a clock.
 *
 * <p>ReadIndex also succeeds on a follower, so the term is checked again afterwards. The requests
 * of a batch complete in any order. Thread-safe and non-blocking.
 */
final class LeadershipConfirmer {
    private static final int MAX_WAITING = 65_536;

    private final TermLog log;
    private final PlacementDriver driver;
    private final ReadIndexBatcher batcher;
    private final Semaphore waiting = new Semaphore(MAX_WAITING);

    LeadershipConfirmer(TermLog log, PlacementDriver driver) {
        this.log = log;
        this.driver = driver;
        this.batcher =
                new ReadIndexBatcher(() -> log.group().readIndex(RaftGroup.Consistency.READ_INDEX));
    }

    /** See {@link PdNode#confirmLeadership}. */
    CompletableFuture<PlacementDriver> confirm() {
        boolean isOnlyVoter = log.group().canReadLocally();
        if (!log.isOpen()) {
            return CompletableFuture.failedFuture(log.notLeader());
        }
        if (isOnlyVoter) {
            return CompletableFuture.completedFuture(driver);
        }
        if (!waiting.tryAcquire()) {
            return CompletableFuture.failedFuture(
                    new PlacementDriverException.Unavailable(
                            new GroupBusyException(
                                    MAX_WAITING + " requests are waiting for a quorum")));
        }
        CompletableFuture<PlacementDriver> confirmed = new CompletableFuture<>();
        batcher.join()
                .whenComplete((unused2, failure) -> {
                    waiting.release();
                    if (failure == null && log.isOpen()) {
                        confirmed.complete(driver);
                    } else {
                        confirmed.completeExceptionally(log.notLeader());
                    }
                });
        return confirmed;
    }
}
