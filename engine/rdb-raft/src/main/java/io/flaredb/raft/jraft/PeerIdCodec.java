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
 * Converts between FlareDB's IDs and JRaft's group and peer IDs.
 *
 * <p>JRaft identifies a peer by address. FlareDB encodes a peer as {@code STORE-PEER:0}, and the
 * transport resolves the store's real address. The encoding is persisted in every Raft log, so it
 * must not change.
 */
public final class PeerIdCodec {
    private PeerIdCodec() {}

    /**
     * Returns the JRaft group ID. It includes the cluster ID because JRaft's node registry is
     * process-wide.
     */
    public static String groupId(long clusterId, RegionId region) {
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

    public static RaftPeer peer(PeerId id) {
        String[] parts = id.getIp().split("-", 2);
        if (parts.length != 2) {
            throw new IllegalArgumentException("invalid peer ID, expected STORE-PEER: " + id);
        }
        return new RaftPeer(Long.parseUnsignedLong(parts[0]), Long.parseUnsignedLong(parts[1]));
    }

    public static RaftPeer parse(String id) {
        RaftPeer peer = parseCanonical(id);
        if (peer == null) {
            throw new IllegalArgumentException("invalid peer ID, expected STORE-PEER:0: " + id);
        }
        return peer;
    }

    /**
     * Parses an ID from the network. Returns null unless it is exactly what {@link #of(RaftPeer)}
     * produces, because JRaft compares IDs as text.
     */
    public static @Nullable RaftPeer parseCanonical(String id) {
        int dash = id.indexOf('-');
        if (dash < 1 || !id.endsWith(":0")) {
            return null;
        }
        try {
            RaftPeer peer =
                    new RaftPeer(
                            Long.parseUnsignedLong(id, 0, dash, 10),
                            Long.parseUnsignedLong(id, dash + 1, id.length() - 2, 10));
            return id.equals(peer + ":0") ? peer : null;
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    public static @Nullable RaftPeer peerOrNull(@Nullable PeerId id) {
        return id == null || id.isEmpty() ? null : peer(id);
    }

    /** Returns the configuration of a snapshot; under joint consensus, the new configuration. */
    public static RaftConfiguration members(SnapshotMeta meta) {
        return new RaftConfiguration(meta.getPeersList().stream().map(PeerIdCodec::parse).toList());
    }

    public static RaftConfiguration members(Configuration configuration) {
        return new RaftConfiguration(
                configuration.listPeers().stream().map(PeerIdCodec::peer).toList());
    }
}
