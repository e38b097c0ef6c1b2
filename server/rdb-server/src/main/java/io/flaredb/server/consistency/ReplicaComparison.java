package io.flaredb.server.consistency;

import io.flaredb.proto.meta.Peer;
import io.flaredb.raft.RaftPeer;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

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
    private final int majority;
    private final Iterator<Peer> remaining;
    private final Map<Long, List<Peer>> peersByChecksum = new HashMap<>();

    ReplicaComparison(
            ControlLoop loop,
            StoreAdminClient otherStores,
            RegionPeer replica,
            ChecksumResults.Result own) {
        super(loop, replica.id());
        this.otherStores = otherStores;
        this.replica = replica;
        this.own = own;
        List<Peer> peers = replica.descriptor().getPeersList();
        this.majority = peers.size() / 2 + 1;
        // A call to a store that is down may take long to fail.
        RaftPeer leader = replica.state().leader();
        List<Long> unresponsive = replica.unresponsivePeerIds();
        this.remaining =
                peers.stream()
                        .filter(peer -> !peer.equals(replica.self()))
                        .sorted(
                                Comparator.comparing((Peer peer) ->
                                                !RegionDescriptors.raftPeer(peer).equals(leader))
                                        .thenComparing(peer -> unresponsive.contains(peer.getId())))
                        .iterator();
    }

    @Override
    protected void begin() {
        count(replica.self(), own.checksum().checksum());
    }

    private void count(Peer peer, long checksum) {
        List<Peer> agreeing = peersByChecksum.computeIfAbsent(checksum, key -> new ArrayList<>());
        agreeing.add(peer);
        if (agreeing.size() < majority) {
            fetchNext();
        } else if (agreeing.contains(replica.self())) {
            finish(new Outcome(Verdict.CONSISTENT, List.of()));
        } else {
            finish(new Outcome(Verdict.MINORITY, agreeing));
        }
    }

    private void fetchNext() {
        if (remaining.hasNext()) {
            Peer peer = remaining.next();
            enter(
                    State.FETCHING,
                    otherStores.checksum(replica.id(), peer, own.checkId()),
                    checksum -> count(peer, checksum),
                    failure -> fetchNext());
        } else {
            peersByChecksum.remove(own.checksum().checksum());
            List<Peer> differing = peersByChecksum.values().stream().flatMap(List::stream).toList();
            finish(
                    new Outcome(
                            differing.isEmpty() ? Verdict.INCOMPLETE : Verdict.NO_MAJORITY,
                            differing));
        }
    }
}
