package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.GroupState;
import io.flaredb.runtime.RejectionReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/** Proposes the log entries of one replica. Never blocks. Thread-safe. */
public final class RegionProposer {
    private final RegionPeer region;
    private final ProposalBatcher<LeaderTenure> proposals;
    // Separate, so that renewals overtake queued writes.
    private final ProposalBatcher<LeaderTenure> renewals;

    private final WriteBarrier barrier = new WriteBarrier();
    private final PendingProposals pendingProposals = new PendingProposals();
    private volatile boolean drainingTransactions;

    RegionProposer(RegionPeer region, ProposalLimiter limiter) {
        this.region = region;
        this.proposals = new ProposalBatcher<>(this::append, limiter);
        this.renewals = new ProposalBatcher<>(this::append, limiter.withOwnSlots());
    }

    /**
     * Counts a proposal as in flight, until {@link #endProposal}.
     *
     * @throws RegionException ServerIsBusy, while proposals are {@linkplain #pause paused}
     */
    public void beginProposal() {
        pendingProposals.begin();
    }

    public void endProposal() {
        pendingProposals.end();
    }

    /**
     * Appends a client command together with concurrent ones. The caller must have begun the
     * proposal and entered the barrier. The command is rejected if its tenure has ended, if the
     * replicas differ, or if it is a prepare while the region drains for a split or merge.
     *
     * @param sizeBytes the {@linkplain RaftCommandCodec#sizeOf encoded size} of the command
     * @param tenure the one in which the command was validated
     * @param executor runs the proposal; commands that are queued before it runs share a log entry
     */
    public CompletableFuture<ApplyResult> appendBatched(
            RaftCommand.ClientCommand entry,
            int sizeBytes,
            LeaderTenure tenure,
            Executor executor) {
        if (drainingTransactions && isPrepare(entry)) {
            throw RegionErrors.serverIsBusy(RejectionReason.RANGE_CHANGE);
        }
        return (entry.isRenewal() ? renewals : proposals).add(entry, sizeBytes, tenure, executor);
    }

    /** Returns the result of an entry, or throws if it had no effect because the range changed. */
    public ApplyResult requireInRange(ApplyResult applied) {
        if (applied instanceof ApplyResult.WrongRange) {
            region.checkNotFrozen();
            throw RegionErrors.epochNotMatch(region.descriptor());
        }
        return applied;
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
        return propose(() -> state, new RaftCommand.InEpoch(epochVersion, command));
    }

    CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return propose(region::state, entry);
    }

    /** Proposes an entry of the store itself, which needs neither admission nor batching. */
    private CompletableFuture<ApplyResult> propose(Supplier<GroupState> state, RaftCommand entry) {
        try {
            beginProposal();
        } catch (RegionException paused) {
            return CompletableFuture.failedFuture(paused);
        }
        return Futures.started(() -> barrier.enter(entry))
                .thenCompose(leave ->
                        Futures.always(Futures.started(() -> append(state.get(), entry)), leave))
                .handle((applied, failure) -> {
                    endProposal();
                    if (failure != null) {
                        throw RegionErrors.of(region, failure);
                    }
                    return requireInRange(applied);
                });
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
