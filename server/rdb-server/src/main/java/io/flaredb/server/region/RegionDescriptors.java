package io.flaredb.server.region;

import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.RaftPeer;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.RegionBounds;
import org.jspecify.annotations.Nullable;

/** Converts between region descriptors and the types of storage and Raft. */
public final class RegionDescriptors {
    /** The {@code conf_version} of a region that still has its initial peers. */
    public static final long FIRST_CONF_VERSION = 1;

    private RegionDescriptors() {}

    /** Returns the key range of a region. */
    public static KeyRange rangeOf(Region region) {
        return ByteStrings.toRange(region.getStartKey(), region.getEndKey());
    }

    /** Returns the key range and the epoch version of a region. */
    public static RegionBounds boundsOf(Region region) {
        return new RegionBounds(region.getEpoch().getVersion(), rangeOf(region));
    }

    /** Replaces the key range and the epoch version of a descriptor, unless there are no bounds. */
    public static Region withBounds(Region region, RegionBounds bounds) {
        return bounds.version() == 0
                ? region
                : region.toBuilder()
                        .setStartKey(ByteStrings.toProto(bounds.range().startInclusive()))
                        .setEndKey(ByteStrings.toProto(bounds.range().endExclusive()))
                        .setEpoch(region.getEpoch().toBuilder().setVersion(bounds.version()))
                        .build();
    }

    /** Returns a region's peer on a store, or null if there is none. */
    public static @Nullable Peer peerOn(Region region, long storeId) {
        for (Peer peer : region.getPeersList()) {
            if (peer.getStoreId() == storeId) {
                return peer;
            }
        }
        return null;
    }

    /**
     * Parses a stored descriptor.
     *
     * @throws DataCorruptionException if it is corrupt
     */
    public static Region parse(RegionId id, byte[] descriptor) {
        try {
            return Region.parseFrom(descriptor);
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException(
                    "descriptor of region " + id.value() + " is corrupt", e);
        }
    }

    /** Converts a peer to its Raft identity. */
    public static RaftPeer raftPeer(Peer peer) {
        return new RaftPeer(peer.getStoreId(), peer.getId());
    }

    /** Converts a Raft identity to a peer. */
    public static Peer protoPeer(RaftPeer peer) {
        return Peer.newBuilder().setId(peer.peerId()).setStoreId(peer.storeId()).build();
    }
}
