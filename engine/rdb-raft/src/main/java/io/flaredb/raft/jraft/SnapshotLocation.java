package io.flaredb.raft.jraft;

import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import java.util.Base64;

/**
 * A snapshot's metadata and the peer that can send its data. JRaft passes it to the follower as the
 * URI of an InstallSnapshot request.
 */
public record SnapshotLocation(RaftPeer peer, SnapshotMeta meta) {
    private static final String SCHEME = "flaredb:";

    /**
     * Parses the result of {@link #uri()}.
     *
     * @throws IllegalArgumentException if the URI is malformed
     */
    public static SnapshotLocation fromUri(String uri) {
        String[] parts = uri.split(":", 3);
        if (parts.length != 3 || !uri.startsWith(SCHEME)) {
            throw new IllegalArgumentException("invalid snapshot URI: " + uri);
        }
        try {
            return new SnapshotLocation(
                    PeerIdCodec.peer(new PeerId(parts[1], 0)),
                    SnapshotMeta.parseFrom(Base64.getUrlDecoder().decode(parts[2])));
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException("invalid snapshot URI: " + uri, e);
        }
    }

    public String uri() {
        return SCHEME + peer + ":" + Base64.getUrlEncoder().encodeToString(meta.toByteArray());
    }
}
