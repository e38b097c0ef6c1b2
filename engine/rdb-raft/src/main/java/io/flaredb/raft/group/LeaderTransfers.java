package io.flaredb.raft.group;

import com.google.common.collect.Comparators;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.entity.PeerId;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Tracks a group's pending leadership transfers until the next leader is known. Thread-safe. */
public final class LeaderTransfers {
    private static final Duration WARM_UP = Duration.ofMinutes(2);

    /** Followers that connect within this time count as equally warm. */
    private static final Duration SIMULTANEOUS = Duration.ofSeconds(3);

    private final RaftPeer self;
    private final List<Transfer> pending = new CopyOnWriteArrayList<>();
    private volatile long lastTerm; // the last term in which a transfer was requested

    /** A pending transfer to the peer {@code to}, or to any other peer if that is null. */
    private record Transfer(@Nullable RaftPeer to, CompletableFuture<Void> done) {}

    public LeaderTransfers(RaftPeer self) {
        this.self = self;
    }

    /**
     * Starts a leadership transfer.
     *
     * @param term the term in which this replica is the leader
     * @param request requests the transfer; returns null if it started, otherwise the failure
     * @return a future that completes when the target is the leader
     */
    public synchronized CompletableFuture<Void> begin(
            @Nullable RaftPeer to, long term, Supplier<@Nullable RaftFailure> request) {
        long previousTerm = lastTerm;
        lastTerm = term;
        Transfer transfer = new Transfer(to, new CompletableFuture<>());
        // Register first: the transfer may finish before the request returns.
        pending.add(transfer);
        RaftFailure rejection = request.get();
        if (rejection != null) {
            lastTerm = previousTerm;
            pending.remove(transfer);
            transfer.done().completeExceptionally(rejection);
        }
        return transfer.done();
    }

    /**
     * Chooses the target of a transfer. If all followers are {@linkplain #candidates candidates},
     * JRaft picks the most up-to-date one. Otherwise this method picks a random candidate, because
     * in an idle group a dead follower is as up to date as the others.
     */
    PeerId chooseTarget(Node node, LongFunction<Duration> connectedTime) {
        try {
            List<RaftPeer> candidates =
                    candidates(
                            node.listAlivePeers().stream().map(PeerIdCodec::peer).toList(),
                            connectedTime);
            return candidates.isEmpty() || candidates.size() == node.listPeers().size() - 1
                    ? PeerId.ANY_PEER
                    : PeerIdCodec.of(
                            candidates.get(ThreadLocalRandom.current().nextInt(candidates.size())));
        } catch (IllegalStateException e) { // not the leader; the transfer request will report that
            return PeerId.ANY_PEER;
        }
    }

    /**
     * Returns the live followers without those that have connected recently, and later than
     * another. In a rolling restart, such a follower has just started, and would be a slow leader.
     *
     * @param connectedTime takes a store ID
     */
    List<RaftPeer> candidates(List<RaftPeer> alive, LongFunction<Duration> connectedTime) {
        Map<RaftPeer, Duration> followers = new LinkedHashMap<>();
        alive.forEach(peer -> followers.put(peer, connectedTime.apply(peer.storeId())));
        followers.remove(self);
        Duration longest = followers.values().stream().reduce(Duration.ZERO, Comparators::max);
        Duration required = Comparators.min(WARM_UP, longest.minus(SIMULTANEOUS));
        followers.values().removeIf(time -> time.compareTo(required) < 0);
        return List.copyOf(followers.keySet());
    }

    /**
     * Returns whether a transfer was requested in the term. If so, the target can be elected at any
     * time, even if the transfer has timed out and this replica is still the leader.
     */
    public boolean wasRequestedIn(long term) {
        return lastTerm == term;
    }

    /** Completes the pending transfers once a leader is known or the replica has failed. */
    @SuppressWarnings("ModifyCollectionInEnhancedForLoop") // the list is copy-on-write
    public void onStateChanged(GroupState next) {
        RaftPeer leader = next.leader();
        if (leader == null && next.role() != GroupState.Role.FAILED) {
            return;
        }
        for (Transfer transfer : pending) {
            RaftPeer to = transfer.to();
            pending.remove(transfer);
            if (leader != null && (to == null ? !leader.equals(self) : to.equals(leader))) {
                transfer.done().complete(null);
            } else {
                transfer.done()
                        .completeExceptionally(
                                new RaftOutcomeUnknownException(
                                        to == null
                                                ? "no other peer became the leader"
                                                : to + " did not become the leader"));
            }
        }
    }
}
