package io.flaredb.pd.driver;

import com.google.protobuf.ByteString;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.RegionHeartbeatBatch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.rpc.version.ClusterVersion;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/** Builds valid placement driver requests for tests. */
public final class Requests {
    private Requests() {}

    public static RegisterStoreRequest register(UUID uuid, String address) {
        return RegisterStoreRequest.newBuilder()
                .setVersion(ClusterVersion.LOCAL)
                .setStoreUuid(ByteString.copyFrom(UuidBytes.encode(uuid)))
                .setAddress(address)
                .build();
    }

    public static StoreHeartbeatRequest heartbeat(long clusterId, long storeId) {
        return StoreHeartbeatRequest.newBuilder()
                .setClusterId(clusterId)
                .setStoreId(storeId)
                .build();
    }

    public static BootstrapRequest bootstrap(
            long clusterId, long storeId, int replicas, String... splitKeys) {
        return BootstrapRequest.newBuilder()
                .setClusterId(clusterId)
                .setStoreId(storeId)
                .setReplicas(replicas)
                .addAllSplitKeys(Stream.of(splitKeys).map(ByteString::copyFromUtf8).toList())
                .build();
    }

    /** Returns a region at epoch 1/1 with one peer, whose ID equals the region ID. */
    public static Region region(long id, String start, String end, long storeId) {
        return Region.newBuilder()
                .setId(id)
                .setStartKey(ByteString.copyFromUtf8(start))
                .setEndKey(ByteString.copyFromUtf8(end))
                .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(1))
                .addPeers(Peer.newBuilder().setId(id).setStoreId(storeId))
                .build();
    }

    /** Returns a region heartbeat that names the first peer as the leader. */
    public static RegionHeartbeatRequest report(
            long clusterId, Region region, long term, long appliedIndex) {
        return RegionHeartbeatRequest.newBuilder()
                .setClusterId(clusterId)
                .setRegion(region)
                .setLeader(region.getPeers(0))
                .setTerm(term)
                .setAppliedIndex(appliedIndex)
                .setApproximateSizeBytes(appliedIndex * 100)
                .build();
    }

    public static Region atVersion(long version, Region region) {
        return region.toBuilder()
                .setEpoch(region.getEpoch().toBuilder().setVersion(version))
                .build();
    }

    public static RegionHeartbeatBatch batch(RegionHeartbeatRequest... heartbeats) {
        return RegionHeartbeatBatch.newBuilder().addAllHeartbeats(List.of(heartbeats)).build();
    }
}
