package io.flaredb.server.transaction;

import com.google.common.base.Throwables;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.StoreNotWritableException;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.contention.ReservedException;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.FailPoint;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/**
 * One attempt to commit a transaction, on the leader of its anchor region.
 *
 * <p>The first phase has two protocols: {@link ParallelPrepare}, which fails on a held lock, and
 * {@link OrderedPrepare}, in which transactions can wait for each other without deadlock.
 *
 * <p>Invariant: the attempt sends an abort to a participant only if the anchor's log shows that it
 * has not committed, or can never contain its commit. It proposes only in the {@link LeaderTenure}
 * of its request. Its decision therefore cannot follow the response of a later leader, which may
 * have told a participant that the transaction is absent.
 *
 * <p>The steps run sequentially, so the fields need no lock.
 */
final class CommitAttempt {

    /** How an attempt ends, unless it fails. Only {@link Result} logs a decision. */
    sealed interface Outcome {}

    /** The result of the transaction. */
    record Result(CommandResult value) implements Outcome {}

    /** The parallel prepare has failed only because it cannot wait for a lock or change a route. */
    record NeedsKeyOrder() implements Outcome {}

    /** A reservation has rejected a prepare. */
    record Reserved() implements Outcome {}

    private final UUID id;
    private final CommitPlan plan;
    private final Bytes anchor;
    private final RegionWriter writer;
    private final Preparer preparer;
    private final ParticipantClient cluster;
    private final LeaderTenure tenure;

    private final VoteTally tally;
    private final List<Bytes> participants = new ArrayList<>();
    private Command.@Nullable Decide decision;

    CommitAttempt(
            UUID id,
            CommitPlan plan,
            RegionWriter writer,
            Preparer preparer,
            ParticipantClient cluster) {
        this.id = id;
        this.plan = plan;
        this.anchor = plan.anchor();
        this.writer = writer;
        this.preparer = preparer;
        this.cluster = cluster;
        this.tenure = writer.tenure();
        this.tally = new VoteTally(plan);
    }

    /** Runs the first phase and logs the decision. Must be followed by {@link #finish}. */
    CompletableFuture<Outcome> decide(boolean tryParallel) {
        KeyRange local = tenure.range();
        Command.Prepare part = plan.partIn(local, id, anchor);
        return tenure.peer()
                .proposer()
                .barrier()
                .whenOpen()
                .thenCompose(_ -> locateAfter(local, new ArrayDeque<>()))
                .thenCompose(others -> prepareAll(local, part, others, tryParallel))
                .exceptionally(CommitAttempt::outcomeOfFailedPrepare)
                .thenCompose(this::logDecision);
    }

    /**
     * Chooses the protocol. A parallel prepare would fail on a lock that the anchor already has.
     */
    private CompletableFuture<Outcome> prepareAll(
            KeyRange local, Command.Prepare own, Queue<KeyRange> others, boolean tryParallel) {
        tenure.checkIsCurrent(); // otherwise the participants would lock in vain
        return tryParallel && !others.isEmpty() && !tenure.transactions().blocks(Footprint.of(own))
                ? new ParallelPrepare().run(own, others)
                : new OrderedPrepare(others).run(local, own);
    }

    private static Outcome outcomeOfFailedPrepare(Throwable failure) {
        Throwable cause = Futures.unwrap(failure);
        if (cause instanceof ReservedException) {
            return new Reserved();
        }
        throw withoutEffect(cause);
    }

    private CompletableFuture<Outcome> logDecision(Outcome prepared) {
        if (!(prepared instanceof Result(CommandResult result))) {
            return CompletableFuture.completedFuture(prepared);
        }
        FailPoint.TRANSACTION_DECIDING.reached();
        decision = new Command.Decide(id, result, participants);
        return writer.writeOnce(decision).thenApply(Result::new);
    }

    /** Sends all prepares at once. They cannot wait for a lock, because that could deadlock. */
    private final class ParallelPrepare {
        private record PendingVote(Command.Prepare part, CompletableFuture<Vote> vote) {}

        private final List<PendingVote> votes = new ArrayList<>();

        /** Waits for all votes, because an abort must not overtake a prepare. */
        CompletableFuture<Outcome> run(Command.Prepare own, Queue<KeyRange> others) {
            votes.add(new PendingVote(own, prepareAnchor(own, WaitPolicy.HeldLocks.ANY_KEYS)));
            for (KeyRange region : others) {
                Command.Prepare part = plan.partIn(region, id, anchor);
                votes.add(new PendingVote(part, prepareRemote(region, part, /* parallel= */ true)));
            }
            return CompletableFuture.allOf(
                            votes.stream()
                                    .map(PendingVote::vote)
                                    .toArray(CompletableFuture<?>[]::new))
                    .handle((_, _) -> countAll())
                    .thenCompose(outcome -> outcome);
        }

        private CompletableFuture<Outcome> countAll() {
            List<Throwable> failures = new ArrayList<>();
            for (PendingVote each : votes) {
                if (each.vote().isCompletedExceptionally()) {
                    failures.add(Futures.failureOf(each.vote()));
                    continue;
                }
                CommandResult rejection = tally.count(each.part(), each.vote().join());
                if (rejection != null) {
                    return CompletableFuture.completedFuture(new Result(rejection));
                }
            }
            if (failures.isEmpty()) {
                return resultOfVotes();
            }
            Optional<Throwable> lasting =
                    failures.stream()
                            .filter(each ->
                                    Vote.busyReason(each) == null
                                            && !(each instanceof CrossRegionException))
                            .findFirst();
            return lasting.isPresent()
                    ? CompletableFuture.failedFuture(lasting.get())
                    : CompletableFuture.completedFuture(new NeedsKeyOrder());
        }
    }

    /** Prepares one region after the other in key order, so each prepare may wait for locks. */
    private final class OrderedPrepare {
        private final Queue<KeyRange> unprepared;

        OrderedPrepare(Queue<KeyRange> others) {
            this.unprepared = others;
        }

        CompletableFuture<Outcome> run(KeyRange local, Command.Prepare own) {
            return prepareAnchor(own, WaitPolicy.HeldLocks.NONE)
                    .thenCompose(vote -> onVote(local, own, vote));
        }

        /** Prepares the next region, or returns the result to decide. */
        private CompletableFuture<Outcome> onVote(
                KeyRange region, Command.Prepare part, Vote vote) {
            CommandResult rejection = tally.count(part, vote);
            if (rejection != null) {
                return CompletableFuture.completedFuture(new Result(rejection));
            }
            tenure.checkIsCurrent();
            return prepareAfter(region);
        }

        private CompletableFuture<Outcome> prepareAfter(KeyRange prepared) {
            KeyRange region = unprepared.poll();
            if (region == null) {
                return resultOfVotes();
            }
            Command.Prepare part = plan.partIn(region, id, anchor);
            return prepareRemote(region, part, /* parallel= */ false)
                    .handle((vote, failure) ->
                            failure == null
                                    ? onVote(region, part, vote)
                                    : reroute(prepared, region, Futures.unwrap(failure)))
                    .thenCompose(outcome -> outcome);
        }

        /**
         * Divides the remaining keys again if a route was outdated. The prepared regions cannot
         * split or merge, so their parts stay valid.
         */
        private CompletableFuture<Outcome> reroute(
                KeyRange prepared, KeyRange failed, Throwable failure) {
            if (!(failure instanceof CrossRegionException)) {
                return CompletableFuture.failedFuture(failure);
            }
            participants.removeLast();
            unprepared.clear();
            return locateAfter(prepared, unprepared)
                    .thenCompose(found ->
                            failed.equals(found.peek())
                                    ? CompletableFuture.failedFuture(failure)
                                    : prepareAfter(prepared));
        }
    }

    /**
     * Adds the remaining regions to {@code found}, and returns it. Loops over cached routes,
     * because recursion could overflow the stack.
     */
    private CompletableFuture<Queue<KeyRange>> locateAfter(KeyRange region, Queue<KeyRange> found) {
        Optional<Bytes> key = plan.firstKeyAfter(region);
        while (key.isPresent()) {
            CompletableFuture<KeyRange> next =
                    cluster.locateAvailable(key.get())
                            .thenApply(located -> {
                                found.add(located);
                                return located;
                            });
            if (!Futures.hasSucceeded(next)) {
                return next.thenCompose(located -> locateAfter(located, found));
            }
            key = plan.firstKeyAfter(next.join());
        }
        return plan.isBatch()
                ? CompletableFuture.completedFuture(found)
                : cluster.checkOracle().thenApply(_ -> found);
    }

    /** Lists the participant first, so that it receives the abort even if its vote is lost. */
    private CompletableFuture<Vote> prepareRemote(
            KeyRange region, Command.Prepare part, boolean parallel) {
        participants.add(region.startInclusive());
        return cluster.prepare(region, part, plan.priority(), writer.user(), parallel);
    }

    private CompletableFuture<Outcome> resultOfVotes() {
        return tally.result(cluster).thenApply(Result::new);
    }

    private CompletableFuture<Vote> prepareAnchor(Command.Prepare part, WaitPolicy.HeldLocks held) {
        return Futures.started(() ->
                preparer.prepare(
                        tenure,
                        part,
                        writer.with(plan.priority().policy(held, writer.user()))::write));
    }

    /** Runs the second phase. {@link TransactionRecovery} completes it after a failure. */
    CompletableFuture<?> finish(TransactionRecovery recovery) {
        TransactionTable.State state = tenure.transactions().stateOf(id);
        if (state == TransactionTable.State.COMMITTED) {
            FailPoint.TRANSACTION_DECIDED.reached();
            return recovery.finishCommit(Objects.requireNonNull(decision));
        }
        boolean mayCommit = decision != null && decision.commits();
        if (state == TransactionTable.State.PENDING) {
            CompletableFuture<?> aborted =
                    Futures.started(() -> writer.write(new Command.Finish(id, false)));
            if (mayCommit) { // The decision may still precede the abort in the log.
                return aborted.thenCompose(_ -> abortUnlessCommitted());
            }
        }
        return cluster.finish(mayCommit ? List.of() : participants, id, false);
    }

    /** Runs after the anchor has applied its abort, which no commit can follow. */
    private CompletableFuture<?> abortUnlessCommitted() {
        boolean isAbsent = tenure.transactions().stateOf(id) == TransactionTable.State.ABSENT;
        tenure.checkIsCurrent();
        return cluster.finish(isAbsent ? participants : List.of(), id, false);
    }

    /**
     * Maps a failure before the decision. The client must neither change its route because of
     * another region, nor consider the outcome unknown.
     */
    static RuntimeException withoutEffect(Throwable cause) {
        String reason =
                "cannot prepare the transaction: "
                        + (cause instanceof OutcomeUnknownException unknown
                                ? unknown.reason()
                                : cause.getMessage());
        return switch (cause) {
            case InvalidRequestException _ -> new IllegalArgumentException(reason);
            case RequestRejectedException e
                    when Throwables.getRootCause(e) instanceof StoreNotWritableException ->
                    RegionErrors.storeNotWritable(reason);
            case FlareDbException _ ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case CrossRegionException _ ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case RaftOutcomeUnknownException _ ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case SessionExpiredException _ ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            default -> new CompletionException(cause);
        };
    }
}
