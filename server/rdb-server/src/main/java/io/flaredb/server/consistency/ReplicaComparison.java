package io.flaredb.server.consistency;

import io.flaredb.proto.meta.Peer;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Compares the checksum of this store's replica with those of its peers, until a majority of the
 * peers has the same one. Each replica does this for itself, so a check needs no coordinator, and a
 * damaged leader cannot condemn a follower.
 */
final class ReplicaComparison extends Procedure<ReplicaComparison.Outcome> {
    private enum State {
        FETCHING
    }

    /** The relation of the replica's checksum to the others. */
    enum Verdict {
        /** A majority has the same checksum. */
        CONSISTENT,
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
     */
    record Outcome(Verdict verdict, List<Peer> differing) {}

    private final StoreAdminClient otherStores;
    private final ChecksumResults.Result own;
    private final RegionPeer replica;
    private final List<Peer> peers;
    private final Map<Long, List<Peer>> peersByChecksum = new HashMap<>();
    private final CompletableFuture<Outcome> outcome = new CompletableFuture<>();
    private int responses;

    ReplicaComparison(
            ControlLoop loop,
            StoreAdminClient otherStores,
            RegionPeer replica,
            ChecksumResults.Result own) {
        super(loop, replica.id());
        this.otherStores = otherStores;
        this.replica = replica;
        this.own = own;
        this.peers = replica.descriptor().getPeersList();
    }

    /** Asks all peers at once, because one that is down or behind may take long to respond. */
    @Override
    protected void begin() {
        enter(State.FETCHING, outcome, this::finish);
        onResponse(replica.self(), own.checksum().checksum());
        for (Peer peer : peers) {
            if (!peer.equals(replica.self())) {
                CompletableFuture<Long> call =
                        otherStores.checksum(replica.id(), peer, own.checkId());
                call.whenCompleteAsync((checksum, failure) -> onResponse(peer, checksum), loop);
                outcome.thenRun(() -> call.cancel(false));
            }
        }
    }

    /** Counts a peer's checksum, which is null if the call has failed. */
    private void onResponse(Peer peer, @Nullable Long checksum) {
        responses++;
        if (checksum != null) {
            count(peer, checksum);
        }
        if (responses >= peers.size()) {
            peersByChecksum.remove(own.checksum().checksum());
            List<Peer> differing = peersByChecksum.values().stream().flatMap(List::stream).toList();
            outcome.complete(
                    new Outcome(
                            differing.isEmpty() ? Verdict.INCOMPLETE : Verdict.NO_MAJORITY,
                            differing));
        }
    }

    private void count(Peer peer, long checksum) {
        List<Peer> agreeing = peersByChecksum.computeIfAbsent(checksum, key -> new ArrayList<>());
        agreeing.add(peer);
        if (agreeing.size() > peers.size() / 2) {
            outcome.complete(
                    agreeing.contains(replica.self())
                            ? new Outcome(Verdict.CONSISTENT, List.of())
                            : new Outcome(Verdict.MINORITY, List.copyOf(agreeing)));
        }
    }
}
