package io.flaredb.server.consistency;

import static io.flaredb.server.control.Coroutine.await;
import static java.util.Objects.requireNonNull;
import static java.util.function.Predicate.not;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Compares the checksum of this store's replica with those of its peers, until a majority of the
 * peers has the same one. Each replica does this for itself, so a check needs no coordinator, and a
 * damaged leader cannot condemn a follower.
 *
 * <p>An unchecked copy would repeat the damage of its source, so it can contradict a peer, but does
 * not count towards a majority.
 */
final class ReplicaComparison {
    /** The relation of the replica's checksum to the others. */
    enum Verdict {
        /** A majority has the same checksum, or all peers have. */
        CONSISTENT,
        /** No checksum differs, but a majority agrees only if unchecked copies are counted. */
        UNCONFIRMED,
        /** A majority has another checksum. */
        MINORITY,
        /** Checksums differ, and none is known to have a majority. */
        NO_MAJORITY,
        /** No checksum differs, but too few peers have responded. */
        INCOMPLETE
    }

    /**
     * The result of a comparison.
     *
     * @param differing the majority if there is one; otherwise all peers with another checksum
     * @param uncheckedCopies the peers that have responded but are not counted
     */
    record Outcome(Verdict verdict, List<Peer> differing, List<Peer> uncheckedCopies) {}

    private final ControlLoop loop;
    private final StoreAdminClient otherStores;
    private final ChecksumResults.Result own;
    private final RegionPeer replica;
    private final Consumer<Peer> onDiffering;
    private final List<Peer> peers;
    private final Map<Long, List<Peer>> peersByChecksum = new HashMap<>();
    private final List<Peer> uncheckedCopies = new ArrayList<>();
    private final CompletableFuture<Outcome> outcome = new CompletableFuture<>();
    private int responses;

    /**
     * @param onDiffering receives each peer that reports another checksum before the verdict
     */
    ReplicaComparison(
            ControlLoop loop,
            StoreAdminClient otherStores,
            RegionPeer replica,
            ChecksumResults.Result own,
            Consumer<Peer> onDiffering) {
        this.loop = loop;
        this.otherStores = otherStores;
        this.replica = replica;
        this.own = own;
        this.onDiffering = onDiffering;
        this.peers = replica.descriptor().getPeersList();
    }

    /**
     * Asks all peers at once, because one that is behind may take long to respond. A leader skips
     * those that miss its heartbeats, because a snapshot may be waiting for the verdict. Call it in
     * a procedure.
     */
    Outcome run() {
        onResponse(replica.self(), own.toResponse());
        List<Long> unresponsive = replica.unresponsivePeerIds();
        for (Peer peer : peers) {
            if (unresponsive.contains(peer.getId())) {
                onResponse(peer, null);
            } else if (!peer.equals(replica.self())) {
                CompletableFuture<GetHashResponse> call =
                        otherStores.checksum(replica.id(), peer, own.checkId());
                call.whenCompleteAsync((response, failure) -> onResponse(peer, response), loop);
                outcome.thenRun(() -> call.cancel(false));
            }
        }
        return await("FETCHING", outcome);
    }

    /** Counts a peer's response, which is null if the call has failed. */
    private void onResponse(Peer peer, @Nullable GetHashResponse response) {
        responses++;
        if (response != null) {
            count(peer, response);
        }
        if (responses >= peers.size()) {
            List<Peer> agreeing = requireNonNull(peersByChecksum.remove(own.checksum().checksum()));
            List<Peer> differing = peersByChecksum.values().stream().flatMap(List::stream).toList();
            decide(differing.isEmpty() ? verdictOf(agreeing) : Verdict.NO_MAJORITY, differing);
        }
    }

    private void count(Peer peer, GetHashResponse response) {
        List<Peer> agreeing =
                peersByChecksum.computeIfAbsent(response.getChecksum(), _ -> new ArrayList<>());
        agreeing.add(peer);
        if (response.getChecksum() != own.checksum().checksum() && !outcome.isDone()) {
            onDiffering.accept(peer);
        }
        if (response.getUncheckedCopy()) {
            uncheckedCopies.add(peer);
        }
        List<Peer> counted = agreeing.stream().filter(not(uncheckedCopies::contains)).toList();
        if (isMajority(counted) && agreeing.contains(replica.self())) {
            decide(Verdict.CONSISTENT, List.of());
        } else if (isMajority(counted)) {
            decide(Verdict.MINORITY, counted);
        }
    }

    /** Unchecked copies do not end a dispute with a peer that has not responded. */
    private Verdict verdictOf(List<Peer> agreeing) {
        if (agreeing.size() >= peers.size()) {
            return Verdict.CONSISTENT;
        }
        List<Long> storeIds = agreeing.stream().map(Peer::getStoreId).toList();
        return isMajority(agreeing) && storeIds.containsAll(replica.dispute().opposingStoreIds())
                ? Verdict.UNCONFIRMED
                : Verdict.INCOMPLETE;
    }

    private boolean isMajority(List<Peer> group) {
        return group.size() > peers.size() / 2;
    }

    /** Only the first call has an effect. */
    private void decide(Verdict verdict, List<Peer> differing) {
        outcome.complete(new Outcome(verdict, differing, List.copyOf(uncheckedCopies)));
    }
}
