package io.flaredb.server.region;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.raft.GroupState;
import io.flaredb.storage.meta.RegionBounds;
import java.util.concurrent.CompletableFuture;

/**
 * A period in which one replica leads its region with one term and one key range. It ends when
 * either changes, a merge freezes the region, or the replica stops. Thread-safe.
 *
 * <p>Invariant: a leader's state belongs to one tenure and is obtained with it. Between two tenures
 * of a replica, another leader can log anything, and a Raft snapshot can replace the replica's
 * state. An operation that waits therefore takes its tenure first, and then:
 *
 * <ul>
 *   <li>proposes through the tenure, so that its entries never take effect in another term or
 *       range;
 *   <li>calls {@link #checkIsCurrent} after a read from which it concludes that something is
 *       absent.
 * </ul>
 */
public final class LeaderTenure {
    private final RegionPeer peer;
    private final GroupState state;
    private final RegionBounds bounds;
    private final TransactionTable transactions;
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    LeaderTenure(RegionPeer peer, GroupState state, RegionBounds bounds) {
        this.peer = peer;
        this.state = state;
        this.bounds = bounds;
        this.transactions = peer.stateMachine().transactions();
    }

    public RegionPeer peer() {
        return peer;
    }

    public long term() {
        return state.term();
    }

    public long epochVersion() {
        return bounds.version();
    }

    public KeyRange range() {
        return bounds.range();
    }

    /**
     * Returns the region's locks and commit records. They may be outdated once this period ends.
     */
    public TransactionTable transactions() {
        return transactions;
    }

    GroupState state() {
        return state;
    }

    /** Returns whether this period continues, as far as the replica knows. */
    public boolean isCurrent() {
        return !ended.isDone()
                && peer.state().equals(state)
                && peer.epochVersion() == epochVersion()
                && !peer.mergePhase().isFrozen();
    }

    /** Throws {@link #endedError} unless this period continues. */
    public void checkIsCurrent() {
        if (!isCurrent()) {
            throw endedError();
        }
    }

    /** Returns the error that makes a client refresh its route and retry. */
    public RegionException endedError() {
        if (peer.mergePhase().isFrozen()) {
            return RegionErrors.frozen(peer);
        }
        return peer.epochVersion() != epochVersion()
                ? RegionErrors.epochNotMatch(peer.descriptor())
                : RegionErrors.notLeader(peer, peer.state().leader());
    }

    /** Completes when this period ends. The caller must not complete it. */
    public CompletableFuture<?> ended() {
        return ended;
    }

    /** Runs an action when this period ends, or now if it has ended. The action must not block. */
    public void whenEnded(Runnable action) {
        ended.thenRun(action);
    }

    /**
     * Like {@link RegionPeer#propose(RaftCommand)}, but the entry has no effect if the term or the
     * range has changed, or if the replicas differ.
     */
    public CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return peer.dispute().isOpen()
                ? CompletableFuture.failedFuture(peer.dispute().rejection())
                : peer.proposer().proposeInState(state, epochVersion(), entry);
    }

    void end() {
        ended.complete(null);
    }
}
