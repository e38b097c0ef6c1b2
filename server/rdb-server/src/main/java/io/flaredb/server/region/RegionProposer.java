package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.raft.GroupState;
import io.flaredb.runtime.RejectionReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Supplier;

/** Proposes the log entries of one replica. Never blocks. Thread-safe. */
public final class RegionProposer {
    private final RegionPeer region;
    private final ProposalBatcher<LeaderTenure> proposals;
    // Separate, so that renewals overtake queued writes.
    private final ProposalBatcher<LeaderTenure> renewals;

    private final WriteBarrier barrier = new WriteBarrier();
    private final PendingProposals pendingProposals;
    private volatile boolean drainingTransactions;

    /** Decides when a client command is proposed. */
    @FunctionalInterface
    public interface ProposalGate {
        /** Starts the proposal now or later, or fails without starting it. */
        CompletableFuture<ApplyResult> submit(Supplier<CompletableFuture<ApplyResult>> proposal);
    }

    RegionProposer(RegionPeer region, ProposalLimiter limiter) {
        this.region = region;
        this.pendingProposals = new PendingProposals(region);
        this.proposals = new ProposalBatcher<>(this::append, limiter);
        this.renewals = new ProposalBatcher<>(this::append, limiter.withOwnSlots());
    }

    CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return pendingProposals.add(
                () -> barrier.submit(entry, () -> append(region.state(), entry)),
                () -> {},
                applied -> applied);
    }

    /**
     * Like {@link LeaderTenure#propose}, but batches a client command with concurrent ones.
     *
     * @param sizeBytes the {@linkplain RaftCommandCodec#sizeOf encoded size} of the command
     * @param tenure the one in which the command was validated
     * @param executor runs the proposal; commands that are queued before it runs share a log entry
     * @param onComplete always runs, before the returned future completes
     * @param toResult converts the apply result; an exception fails the future
     */
    public <R> CompletableFuture<R> propose(
            RaftCommand.ClientCommand entry,
            int sizeBytes,
            LeaderTenure tenure,
            Executor executor,
            ProposalGate gate,
            Runnable onComplete,
            Function<ApplyResult, R> toResult) {
        ProposalBatcher<LeaderTenure> batcher = entry.isRenewal() ? renewals : proposals;
        Supplier<CompletableFuture<ApplyResult>> proposal =
                () ->
                        barrier.submit(
                                entry,
                                () ->
                                        drainingTransactions && isPrepare(entry)
                                                ? CompletableFuture.failedFuture(
                                                        RegionErrors.serverIsBusy(
                                                                RejectionReason.RANGE_CHANGE))
                                                : batcher.add(entry, sizeBytes, tenure, executor));
        return pendingProposals.add(
                () -> {
                    region.checkNotFrozen();
                    return gate.submit(proposal);
                },
                onComplete,
                applied -> {
                    region.dispute().checkAcknowledgement();
                    return toResult.apply(applied);
                });
    }

    static boolean isPrepare(RaftCommand entry) {
        return (entry instanceof RaftCommand.Write write
                        && write.command() instanceof Command.Prepare)
                || (entry instanceof RaftCommand.IdempotentWrite once
                        && once.command() instanceof Command.Prepare);
    }

    /**
     * Proposes an entry that takes effect only with the leader state and the epoch version under
     * which it was checked.
     */
    public CompletableFuture<ApplyResult> proposeInState(
            GroupState state, long epochVersion, RaftCommand command) {
        RaftCommand entry = new RaftCommand.InEpoch(epochVersion, command);
        return pendingProposals.add(
                () -> barrier.submit(entry, () -> append(state, entry)),
                () -> {},
                applied -> applied);
    }

    private CompletableFuture<ApplyResult> append(LeaderTenure tenure, RaftCommand command) {
        region.dispute().check();
        return append(tenure.state(), new RaftCommand.InEpoch(tenure.epochVersion(), command));
    }

    /**
     * Appends an entry only in the term of a leader state. That leader has applied all earlier
     * terms, so its clock has followed every stamp of another leader that can precede this entry.
     */
    private CompletableFuture<ApplyResult> append(GroupState state, RaftCommand entry) {
        GroupState current = region.state();
        if (state.role() != GroupState.Role.LEADER || !current.equals(state)) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(region, current.leader()));
        }
        RaftCommand logged =
                entry.needsStamp() ? region.downtime().stamp(state.term(), entry) : entry;
        if (logged == null) {
            return CompletableFuture.failedFuture(
                    RegionErrors.serverIsBusy(RejectionReason.EXPIRY_BACKLOG));
        }
        return region.group().proposeInTerm(state.term(), RaftCommandCodec.encode(logged), logged);
    }

    /** Returns whether no proposal is in flight. */
    public boolean isIdle() {
        return pendingProposals.isEmpty();
    }

    /** Returns the barrier that every proposal passes. */
    public WriteBarrier barrier() {
        return barrier;
    }

    /**
     * Sets whether this leader rejects new transactions, so that a split or merge finds no locks.
     */
    public void setDrainingTransactions(boolean value) {
        drainingTransactions = value;
    }

    /** Returns whether this leader holds new transactions back for a split or merge. */
    public boolean isDrainingTransactions() {
        return drainingTransactions;
    }

    /** Rejects new proposals until {@link #resume}. The result completes when none is in flight. */
    public CompletableFuture<Void> pause() {
        barrier.proposeCuts();
        return pendingProposals.pause();
    }

    public void resume() {
        pendingProposals.resume();
    }

    /**
     * The followers of an idle region would otherwise learn of a commit from the next heartbeat.
     */
    public void announceCommit() {
        if (region.isLeader()) {
            region.propose(new RaftCommand.Tick());
        }
    }
}
