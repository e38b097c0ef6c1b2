package io.flaredb.raft.group;

import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.entity.PeerId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Transfers of a group's leadership that wait to see who leads then. Thread-safe. */
final class LeaderTransfers {
    private final RaftPeer self;
    private final List<Transfer> waiting = new CopyOnWriteArrayList<>();
    private volatile long lastTerm; // in which somebody was asked to take over

    /**
     * @param to null: whoever it is
     */
    private record Transfer(@Nullable RaftPeer to, CompletableFuture<Void> done) {}

    LeaderTransfers(RaftPeer self) {
        this.self = self;
    }

    /**
     * Begins to hand the lead over.
     *
     * @param term that this replica leads in
     * @param asking asks for it; null: it is under way, else why not
     * @return done when the other leads
     */
    synchronized CompletableFuture<Void> begin(
            @Nullable RaftPeer to, long term, Supplier<@Nullable RaftFailure> asking) {
        long before = lastTerm;
        lastTerm = term;
        Transfer transfer = new Transfer(to, new CompletableFuture<>());
        waiting.add(transfer); // first: it may be over before who was asked has answered
        RaftFailure refusal = asking.get();
        if (refusal != null) {
            lastTerm = before;
            waiting.remove(transfer);
            transfer.done().completeExceptionally(refusal);
        }
        return transfer.done();
    }

    /**
     * Where all answer, whoever the library finds furthest. In an idle group the dead are as far as
     * the others: where somebody is silent, anyone who is not.
     */
    PeerId successor(Node running) {
        try {
            List<PeerId> alive = new ArrayList<>(running.listAlivePeers());
            alive.remove(PeerIdCodec.of(self));
            return alive.isEmpty() || alive.size() == running.listPeers().size() - 1
                    ? PeerId.ANY_PEER
                    : alive.get(ThreadLocalRandom.current().nextInt(alive.size()));
        } catch (IllegalStateException e) { // it does not lead, and will be told so
            return PeerId.ANY_PEER;
        }
    }

    /** Whether somebody else may be elected at any time, even if this replica leads on. */
    boolean wereAskedForIn(long term) {
        return lastTerm == term;
    }

    /** Ends those that have come to something, and all if the replica has failed. */
    @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // copied on write
    void see(GroupState next) {
        RaftPeer leader = next.leader();
        if (leader == null && next.role() != GroupState.Role.FAILED) {
            return;
        }
        for (Transfer transfer : waiting) {
            RaftPeer to = transfer.to();
            waiting.remove(transfer);
            if (leader != null && (to == null ? !leader.equals(self) : to.equals(leader))) {
                transfer.done().complete(null);
            } else {
                transfer.done()
                        .completeExceptionally(
                                new RaftOutcomeUnknownException(
                                        to == null
                                                ? "nobody took over"
                                                : to + " did not take over"));
            }
        }
    }
}
