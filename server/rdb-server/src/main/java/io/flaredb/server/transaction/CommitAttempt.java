package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.RejectionReason;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.FailPoint;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
 * <p>The regions are prepared in parallel, which fails on a held lock, or in key order, so that
 * transactions can wait for each other without deadlock.
 *
 * <p>Invariant: the attempt sends an abort to a participant only if the anchor's log shows that it
 * has not committed, or can never contain its commit. It proposes only in the {@link LeaderTenure}
 * of its request. Its decision therefore cannot follow the response of a later leader, which may
 * have told a participant that the transaction is absent.
 *
 * <p>The steps run sequentially, so the fields need no lock.
 */
final class CommitAttempt {
    private record PendingVote(Command.Prepare part, CompletableFuture<Vote> vote) {}

    private final UUID id;
    private final CommitPlan plan;
    private final Bytes anchor;
    private final RegionWriter writer;
    private final Preparer preparer;
    private final ParticipantClient cluster;
    private final LeaderTenure tenure;

    private final Queue<KeyRange> unprepared = new ArrayDeque<>();
    private final List<Bytes> participants = new ArrayList<>();
    private final Map<Bytes, Long> currentVersions = new HashMap<>();
    private final Map<Bytes, Long> nextVersions = new HashMap<>();
    private long scanDigest;
    private boolean matched = true;
    private boolean needsKeyOrder;
    private boolean isReserved;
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
    }

    /** Runs the first phase and logs the decision. Must be followed by {@link #finish}. */
    CompletableFuture<CommandResult> decide(boolean tryParallel) {
        KeyRange local = tenure.range();
        Command.Prepare part = plan.partIn(local, id, anchor);
        return tenure.peer()
                .proposer()
                .barrier()
                .whenOpen()
                .thenCompose(unused -> locateAfter(local))
                .thenRun(tenure::checkIsCurrent) // otherwise the participants would lock in vain
                .thenCompose(unused ->
                        tryParallel
                                        && !unprepared.isEmpty()
                                        && !tenure.transactions().blocks(Footprint.of(part))
                                ? prepareInParallel(part)
                                : prepareAnchor(part, WaitPolicy.HeldLocks.NONE)
                                        .thenCompose(vote -> onVote(local, part, vote)))
                .exceptionally(failure -> {
                    isReserved = Futures.unwrap(failure) instanceof ReservedException;
                    throw withoutEffect(Futures.unwrap(failure));
                })
                .thenCompose(result -> {
                    FailPoint.TRANSACTION_DECIDING.reached();
                    decision = new Command.Decide(id, result, participants);
                    return writer.writeOnce(decision);
                });
    }

    /**
     * Finds the remaining regions. Loops over cached routes, because recursion could overflow the
     * stack.
     */
    private CompletableFuture<?> locateAfter(KeyRange region) {
        Optional<Bytes> key = plan.firstKeyAfter(region);
        while (key.isPresent()) {
            CompletableFuture<KeyRange> next =
                    cluster.locateAvailable(key.get())
                            .thenApply(found -> {
                                unprepared.add(found);
                                return found;
                            });
            if (!Futures.hasSucceeded(next)) {
                return next.thenCompose(this::locateAfter);
            }
            key = plan.firstKeyAfter(next.join());
        }
        return plan.isBatch() ? CompletableFuture.completedFuture(null) : cluster.checkOracle();
    }

    private CompletableFuture<Vote> prepareAnchor(Command.Prepare part, WaitPolicy.HeldLocks held) {
        return Futures.started(() ->
                preparer.prepare(
                        tenure,
                        part,
                        writer.with(WaitPolicy.ofCommit(held, plan.priority(), writer.user()))
                                ::write));
    }

    /** Waits for all votes, because an abort must not overtake a prepare. */
    private CompletableFuture<CommandResult> prepareInParallel(Command.Prepare own) {
        List<PendingVote> votes = new ArrayList<>();
        votes.add(new PendingVote(own, prepareAnchor(own, WaitPolicy.HeldLocks.ANY_KEYS)));
        for (KeyRange region : unprepared) {
            Command.Prepare part = plan.partIn(region, id, anchor);
            participants.add(region.startInclusive());
            votes.add(
                    new PendingVote(
                            part,
                            cluster.prepare(
                                    region,
                                    part,
                                    plan.priority(),
                                    writer.user(),
                                    /* parallel= */ true)));
        }
        return CompletableFuture.allOf(
                        votes.stream().map(PendingVote::vote).toArray(CompletableFuture<?>[]::new))
                .handle((unused, unused2) -> true)
                .thenCompose(unused -> countAll(votes));
    }

    private CompletableFuture<CommandResult> countAll(List<PendingVote> votes) {
        List<Throwable> failures = new ArrayList<>();
        for (PendingVote each : votes) {
            if (each.vote().isCompletedExceptionally()) {
                failures.add(Futures.failureOf(each.vote()));
                continue;
            }
            CommandResult rejection = count(each.part(), each.vote().join());
            if (rejection != null) {
                return CompletableFuture.completedFuture(rejection);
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
        needsKeyOrder = lasting.isEmpty();
        return CompletableFuture.failedFuture(lasting.orElse(failures.getFirst()));
    }

    /**
     * Returns whether the attempt has failed only because it could not wait for a lock or change a
     * route.
     */
    boolean needsKeyOrder() {
        return needsKeyOrder;
    }

    /** Returns whether a reservation has failed the attempt. */
    boolean isReserved() {
        return isReserved;
    }

    /** Prepares the next region, or returns the result to decide. */
    private CompletableFuture<CommandResult> onVote(
            KeyRange region, Command.Prepare part, Vote vote) {
        CommandResult rejection = count(part, vote);
        if (rejection != null) {
            return CompletableFuture.completedFuture(rejection);
        }
        tenure.checkIsCurrent();
        return prepareAfter(region);
    }

    /** Returns the result to decide if this vote alone determines it. */
    private @Nullable CommandResult count(Command.Prepare part, Vote vote) {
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

    private CompletableFuture<CommandResult> prepareAfter(KeyRange prepared) {
        KeyRange region = unprepared.poll();
        if (region == null) {
            return resultOfVotes();
        }
        Command.Prepare part = plan.partIn(region, id, anchor);
        participants.add(region.startInclusive());
        return cluster.prepare(region, part, plan.priority(), writer.user(), /* parallel= */ false)
                .handle((vote, failure) ->
                        failure == null
                                ? onVote(region, part, vote)
                                : reroute(prepared, region, Futures.unwrap(failure)))
                .thenCompose(result -> result);
    }

    /**
     * Divides the remaining keys again if a route was outdated. The prepared regions cannot split
     * or merge, so their parts stay valid.
     */
    private CompletableFuture<CommandResult> reroute(
            KeyRange prepared, KeyRange failed, Throwable failure) {
        if (!(failure instanceof CrossRegionException)) {
            return CompletableFuture.failedFuture(failure);
        }
        participants.removeLast();
        unprepared.clear();
        return locateAfter(prepared)
                .thenCompose(unused ->
                        failed.equals(unprepared.peek())
                                ? CompletableFuture.failedFuture(failure)
                                : prepareAfter(prepared));
    }

    /**
     * Runs while all locks are held, so the timestamps of conflicting transactions follow their
     * order.
     */
    private CompletableFuture<CommandResult> resultOfVotes() {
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
                return aborted.thenCompose(unused -> abortUnlessCommitted());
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
    private static RuntimeException withoutEffect(Throwable cause) {
        String reason = "cannot prepare the transaction: " + cause.getMessage();
        return switch (cause) {
            case InvalidRequestException unused -> new IllegalArgumentException(reason);
            case RequestRejectedException unused -> RegionErrors.storeNotWritable(reason);
            case FlareDbException unused ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case CrossRegionException unused ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case RaftOutcomeUnknownException unused ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case SessionExpiredException unused ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            case ReservedException unused ->
                    RegionErrors.serverIsBusy(RejectionReason.COMMIT_INTERRUPTED, reason);
            default -> new CompletionException(cause);
        };
    }
}
