package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.FailPoint;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Combines the votes of a transaction's regions into the result to decide. Not thread-safe. */
final class VoteTally {
    private final CommitPlan plan;
    private final Map<Bytes, Long> currentVersions = new HashMap<>();
    private final Map<Bytes, Long> nextVersions = new HashMap<>();
    private long scanDigest;
    private boolean matched = true;

    VoteTally(CommitPlan plan) {
        this.plan = plan;
    }

    /** Returns the result to decide if this vote alone determines it. */
    @Nullable CommandResult count(Command.Prepare part, Vote vote) {
        FailPoint.TRANSACTION_PREPARED.reached();
        if (!(vote.result() instanceof CommandResult.Prepared prepared)) {
            return vote.result();
        }
        matched &= prepared.matched();
        if (!matched && !plan.isBatch()) {
            return new CommandResult.Aborted();
        }
        scanDigest += vote.scanDigest();
        for (int i = 0; i < prepared.current().size(); i++) {
            Bytes key = part.batch().steps().get(i).key();
            currentVersions.put(key, prepared.current().get(i));
            nextVersions.put(key, prepared.next().get(i));
        }
        return null;
    }

    /**
     * Runs while all locks are held, so the timestamps of conflicting transactions follow their
     * order.
     */
    CompletableFuture<CommandResult> result(ParticipantClient cluster) {
        if (plan.isBatch()) {
            return CompletableFuture.completedFuture(
                    matched
                            ? new CommandResult.BatchSwapped(inStepOrder(nextVersions))
                            : new CommandResult.BatchConflict(inStepOrder(currentVersions)));
        }
        return scanDigest == plan.scanDigest()
                ? cluster.timestamp().thenApply(CommandResult.Committed::new)
                : CompletableFuture.completedFuture(new CommandResult.Aborted());
    }

    private List<Long> inStepOrder(Map<Bytes, Long> versions) {
        return plan.steps().stream()
                .map(step -> Objects.requireNonNull(versions.get(step.key())))
                .toList();
    }
}
