package io.flaredb.server;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** A fake placement driver for a single store that records its requests. */
public final class FakePdClient implements PdClient {
    public static final long STORE_ID = 5;

    /** Unique per test, because JRaft identifies the groups in a JVM by cluster ID. */
    final long clusterId = ThreadLocalRandom.current().nextLong(2, Long.MAX_VALUE);

    final List<RegisterStoreRequest> registrations = new ArrayList<>();
    volatile long logPosition; // returned in heartbeat responses
    final List<StoreHeartbeatRequest> storeHeartbeats = new CopyOnWriteArrayList<>();
    final List<RegionHeartbeatRequest> regionHeartbeats = new CopyOnWriteArrayList<>();
    final List<BootstrapRequest> bootstraps = new ArrayList<>();
    final AtomicLong nextPeerId = new AtomicLong(100);
    List<Region> bootstrapRegions =
            List.of(
                    Region.newBuilder()
                            .setId(1)
                            .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(1))
                            .addPeers(Peer.newBuilder().setId(1).setStoreId(STORE_ID))
                            .build());
    volatile long rejectedRegion; // 0 for none
    int missingStores;
    int clusterVersion;
    boolean failsAfterBootstrap;
    volatile @Nullable PdException heartbeatFailure; // thrown by store heartbeats

    /** Creates a placement driver whose only region starts at {@code start}. */
    public static FakePdClient ofKeysFrom(ByteString start) {
        FakePdClient pd = new FakePdClient();
        pd.bootstrapRegions =
                pd.bootstrapRegions.stream()
                        .map(region -> region.toBuilder().setStartKey(start).build())
                        .toList();
        return pd;
    }

    /** Creates a placement driver whose only region covers {@code [start, end)}. */
    public static FakePdClient ofRange(ByteString start, ByteString end) {
        FakePdClient pd = ofKeysFrom(start);
        pd.bootstrapRegions =
                List.of(pd.bootstrapRegions.getFirst().toBuilder().setEndKey(end).build());
        return pd;
    }

    @Override
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        registrations.add(request);
        return RegisterStoreResponse.newBuilder()
                .setClusterVersion(clusterVersion)
                .setClusterId(clusterId)
                .setStoreId(STORE_ID)
                .build();
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        bootstraps.add(request);
        if (missingStores > 0) {
            return BootstrapResponse.newBuilder().setMissingStores(missingStores--).build();
        }
        if (failsAfterBootstrap) {
            throw new IllegalStateException("the response was lost");
        }
        return BootstrapResponse.newBuilder()
                .setBootstrapped(true)
                .addAllRegions(bootstrapRegions)
                .build();
    }

    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        storeHeartbeats.add(request);
        PdException failure = heartbeatFailure;
        if (failure != null) {
            throw failure;
        }
        return StoreHeartbeatResponse.newBuilder().setLogPosition(logPosition).build();
    }

    @Override
    public List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests) {
        return requests.stream().map(this::regionHeartbeat).toList();
    }

    @Override
    public AllocateSplitResponse allocateSplit(AllocateSplitRequest request) {
        var child = AllocateSplitResponse.newBuilder().setRegionId(nextPeerId.getAndIncrement());
        request.getRegion()
                .getPeersList()
                .forEach(peer ->
                        child.addPeers(peer.toBuilder().setId(nextPeerId.getAndIncrement())));
        return child.build();
    }

    private RegionHeartbeatResponse regionHeartbeat(RegionHeartbeatRequest request) {
        if (request.getRegion().getId() == rejectedRegion) {
            return RegionHeartbeatResponse.newBuilder()
                    .setRejection("rejected by the test")
                    .build();
        }
        regionHeartbeats.add(request);
        return RegionHeartbeatResponse.getDefaultInstance();
    }

    @Override
    public long allocatePeerId(long clusterId) {
        return nextPeerId.getAndIncrement();
    }

    @Override
    public List<StoreStatus> stores(long clusterId) {
        return List.of();
    }

    @Override
    public Optional<Region> region(long clusterId, Bytes key) {
        return Optional.empty();
    }
}
