package io.flaredb.server.transaction;

import com.google.common.collect.Lists;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.PreparedPart;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.micrometer.core.instrument.Counter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/**
 * Completes the second phase of the transactions in the regions that this store leads, whatever has
 * happened to their coordinators. Locks therefore need no expiry. Thread-safe.
 */
final class TransactionRecovery {
    private static final int MAX_IDS_PER_ENTRY = 4_096;
    private static final CompletableFuture<Void> NOTHING_TO_DO =
            CompletableFuture.completedFuture(null);

    private final ControlLoop loop;
    private final ParticipantClient cluster;
    private final Predicate<UUID> isCoordinated;
    private final Counter recovered;

    /** The second phase of each commit, until its record is deleted. */
    private final Map<UUID, CompletableFuture<Void>> finishing = new ConcurrentHashMap<>();

    /**
     * The parts that the last sweep has seen, with their latest resolution. Confined to the control
     * loop.
     */
    private Map<PartId, CompletableFuture<?>> seen = Map.of();

    private record PartId(RegionId region, UUID transaction) {}

    /**
     * @param isCoordinated whether this store is still running an attempt
     */
    TransactionRecovery(
            ControlLoop loop,
            ParticipantClient cluster,
            Predicate<UUID> isCoordinated,
            MetricGroup metrics) {
        this.loop = loop;
        this.cluster = cluster;
        this.isCoordinated = isCoordinated;
        this.recovered =
                metrics.counter(
                        "flaredb.transaction.recoveries",
                        "Prepared transactions that a region finished without their coordinator");
    }

    /** Sends a commit to its participants, unless that is in flight or has succeeded. */
    CompletableFuture<Void> finishCommit(Command.Decide commit) {
        CompletableFuture<Void> last = finishing.get(commit.id());
        if (last == null || last.isCompletedExceptionally()) {
            last = cluster.finish(commit.participants(), commit.id(), true);
            finishing.put(commit.id(), last);
        }
        return last;
    }

    /**
     * Starts the work that is due, without waiting for it. The next sweep repeats work that fails.
     */
    void sweep(List<LeaderTenure> tenures) {
        Map<PartId, CompletableFuture<?>> parts = new HashMap<>();
        Set<UUID> obsolete = new HashSet<>(finishing.keySet());
        for (LeaderTenure tenure : tenures) {
            TransactionTable table = tenure.transactions();
            for (PreparedPart part : table.parts()) {
                PartId id = new PartId(tenure.peer().id(), part.command().id());
                CompletableFuture<?> last = seen.get(id);
                if (last == null) { // its coordinator is probably alive
                    last = NOTHING_TO_DO;
                } else if (last.isDone()) {
                    last = Futures.started(() -> recover(tenure, part.command()));
                }
                parts.put(id, last);
            }
            List<UUID> finished = new ArrayList<>();
            for (Command.Decide commit : table.commits()) {
                obsolete.remove(commit.id());
                if (Futures.hasSucceeded(finishCommit(commit))) {
                    FailPoint.TRANSACTION_FINISHED.reached();
                    finished.add(commit.id());
                }
            }
            Lists.partition(finished, MAX_IDS_PER_ENTRY)
                    .forEach(ids -> propose(tenure, new Command.DeleteCommitRecords(ids)));
        }
        seen = parts;
        obsolete.forEach(finishing::remove);
    }

    /** Tries to end one prepared part. Thousands can be waiting, so it takes no thread. */
    private CompletableFuture<Void> recover(LeaderTenure tenure, Command.Prepare part) {
        if (tenure.range().contains(part.anchor())) {
            // An abort is always safe here, where the log orders it with the decision.
            return isCoordinated.test(part.id()) ? NOTHING_TO_DO : finish(tenure, part.id(), false);
        }
        return track(tenure, "QUERYING_ANCHOR", cluster.status(part.anchor(), part.id()))
                .thenCompose(status ->
                        status.hasCommit()
                                ? finish(tenure, part.id(), status.getCommit())
                                : NOTHING_TO_DO);
    }

    private CompletableFuture<Void> finish(LeaderTenure tenure, UUID id, boolean commit) {
        if (tenure.transactions().part(id) == null) {
            return NOTHING_TO_DO;
        }
        var finished = propose(tenure, new Command.Finish(id, commit));
        return track(tenure, commit ? "COMMITTING" : "ABORTING", finished)
                .thenRun(recovered::increment);
    }

    private <T> CompletableFuture<T> track(
            LeaderTenure tenure, String state, CompletableFuture<T> step) {
        return loop.track("PartRecovery", tenure.peer().id(), state, step);
    }

    private static CompletableFuture<?> propose(LeaderTenure tenure, Command command) {
        RaftCommand entry = new RaftCommand.Write(command);
        return tenure.peer().space().hasSpaceFor(entry)
                ? tenure.propose(entry)
                : CompletableFuture.failedFuture(RegionErrors.storeNotWritable("disk full"));
    }
}
