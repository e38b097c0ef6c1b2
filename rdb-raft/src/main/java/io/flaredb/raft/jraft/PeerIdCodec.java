package io.flaredb.raft.jraft;

import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftPeer;
import io.flaredb.shaded.jraft.conf.Configuration;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.storage.RegionId;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Our ids as the library's names. It wants addresses; ours say {@code STORE-PEER:0}, and the
 * transport looks the store up. They are in the log of every group, so they can never change.
 */
public final class PeerIdCodec {
    private PeerIdCodec() {}

    /** Differs between clusters, since the library finds groups in one map for the process. */
    public static String group(long clusterId, RegionId region) {
        return "c" + Long.toHexString(clusterId) + "-r" + Long.toUnsignedString(region.value());
    }

    public static PeerId of(RaftPeer peer) {
        return new PeerId(peer.toString(), 0);
    }

    static List<PeerId> of(Collection<RaftPeer> peers) {
        return peers.stream().map(PeerIdCodec::of).toList();
    }

    public static Configuration of(RaftConfiguration members) {
        return new Configuration(of(members.voters()));
    }

    public static RaftPeer peer(PeerId name) {
        String[] parts = name.getIp().split("-", 2);
        if (parts.length != 2) {
            throw new IllegalArgumentException("no peer is called " + name);
        }
        return new RaftPeer(Long.parseUnsignedLong(parts[0]), Long.parseUnsignedLong(parts[1]));
    }

    public static RaftPeer parse(String name) {
        PeerId parsed = new PeerId();
        if (!parsed.parse(name)) {
            throw new IllegalArgumentException("no peer is called " + name);
        }
        return peer(parsed);
    }

    public static @Nullable RaftPeer peerOrNull(@Nullable PeerId name) {
        return name == null || name.isEmpty() ? null : peer(name);
    }

    /** Those of a snapshot; of a change that was under way those it leads to. */
    public static RaftConfiguration members(SnapshotMeta noted) {
        return new RaftConfiguration(
                noted.getPeersList().stream().map(PeerIdCodec::parse).toList());
    }

    public static RaftConfiguration members(Configuration configuration) {
        return new RaftConfiguration(
                configuration.listPeers().stream().map(PeerIdCodec::peer).toList());
    }
}
