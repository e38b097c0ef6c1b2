package io.flaredb.pd.replication;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.group.RaftGroup;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Confirms a term's leadership for batches of requests, without relying on a clock.
 *
 * <p>One ReadIndex request is in flight at a time. A request waits for the next one, because the
 * quorum of the current one may have responded before the request arrived. ReadIndex also succeeds
 * on a follower, so the term is checked again afterwards. Thread-safe and non-blocking.
 */
final class LeadershipConfirmer {
    private static final int MAX_WAITING = 65_536;

    private final TermLog log;
    private final PlacementDriver driver;

    @GuardedBy("this")
    private List<CompletableFuture<PlacementDriver>> waiting = new ArrayList<>();

    @GuardedBy("this")
    private boolean inFlight;

    LeadershipConfirmer(TermLog log, PlacementDriver driver) {
        this.log = log;
        this.driver = driver;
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
        CompletableFuture<PlacementDriver> confirmed = new CompletableFuture<>();
        synchronized (this) {
            if (waiting.size() >= MAX_WAITING) {
                return CompletableFuture.failedFuture(
                        new PlacementDriverException.Unavailable(
                                new GroupBusyException(
                                        MAX_WAITING + " requests are waiting for a quorum")));
            }
            waiting.add(confirmed);
            if (inFlight) {
                return confirmed;
            }
            inFlight = true;
        }
        sendNextBatch();
        return confirmed;
    }

    private void sendNextBatch() {
        List<CompletableFuture<PlacementDriver>> batch;
        synchronized (this) {
            batch = waiting;
            if (batch.isEmpty()) {
                inFlight = false;
                return;
            }
            waiting = new ArrayList<>();
        }
        var _ =
                log.group()
                        .readIndex(RaftGroup.Consistency.READ_INDEX)
                        .whenComplete((_, failure) -> complete(batch, failure == null));
    }

    private void complete(List<CompletableFuture<PlacementDriver>> batch, boolean hasQuorum) {
        try {
            if (hasQuorum && log.isOpen()) {
                batch.forEach(request -> request.complete(driver));
            } else {
                PlacementDriverException rejection = log.notLeader();
                batch.forEach(request -> request.completeExceptionally(rejection));
            }
        } finally {
            sendNextBatch();
        }
    }
}
