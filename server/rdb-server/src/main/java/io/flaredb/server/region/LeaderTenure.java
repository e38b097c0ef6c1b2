package io.flaredb.server.region;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.raft.GroupState;
import io.flaredb.storage.meta.RegionBounds;
import java.util.concurrent.CompletableFuture;

/**
 * A period in which one replica leads its region with one term and one key range. It ends when
 * either changes, a merge freezes the region, or the replica stops. State that only a leader keeps
 * belongs to one instance, and is rebuilt from storage for the next. Thread-safe.
 */
public final class LeaderTenure {
    private final RegionPeer peer;
    private final GroupState state;
    private final RegionBounds bounds;
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    LeaderTenure(RegionPeer peer, GroupState state, RegionBounds bounds) {
        this.peer = peer;
        this.state = state;
        this.bounds = bounds;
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

    /** Runs an action when this period ends, or now if it has ended. The action must not block. */
    public void whenEnded(Runnable action) {
        var unused = ended.thenRun(action);
    }

    /**
     * Like {@link RegionPeer#propose(RaftCommand)}, but the entry has no effect if the range has
     * changed.
     */
    public CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return peer.propose(new RaftCommand.InEpoch(epochVersion(), entry));
    }

    /** Logs a cut that no entry of a later leader precedes. */
    public CompletableFuture<ApplyResult> proposeCut(RaftCommand.Cut cut) {
        return peer.proposer().proposeInState(state, epochVersion(), cut);
    }

    void end() {
        ended.complete(null);
    }
}
