package io.flaredb.server;

import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.meta.Store;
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
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.placement.PdClient;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;

/**
 * A fake placement driver for several stores and one region. It rejects conflicting descriptors
 * with the same epoch.
 */
final class SharedPdClient implements PdClient {
    final long clusterId = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE);
    private final TreeMap<Long, String> addresses = new TreeMap<>(); // guarded by this
    private final AtomicLong nextPeerId = new AtomicLong(100);
    private final Region bootstrapRegion;
    private Region descriptor; // guarded by this
    final AtomicLong regionLookups = new AtomicLong();

    /** Holds the ID of a store once for each of its heartbeats. */
    final Multiset<Long> heartbeats = ConcurrentHashMultiset.create();

    /** The stores that are listed although they have not registered. */
    final Set<Long> listedOnly = ConcurrentHashMap.newKeySet();

    /** The stores whose last heartbeat is reported as long ago. */
    final Set<Long> stopped = ConcurrentHashMap.newKeySet();

    /**
     * Creates the placement driver.
     *
     * @param members the IDs of the region's initial stores, which are also their peer IDs
     */
    SharedPdClient(long... members) {
        bootstrapRegion =
                Region.newBuilder()
                        .setId(1)
                        .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(1))
                        .addAllPeers(
                                LongStream.of(members)
                                        .mapToObj(id ->
                                                Peer.newBuilder().setId(id).setStoreId(id).build())
                                        .toList())
                        .build();
        descriptor = bootstrapRegion;
    }

    synchronized void overwrite(Region wrong) {
        descriptor = wrong;
    }

    /** Returns the newest descriptor that a leader has reported. */
    synchronized Region descriptor() {
        return descriptor;
    }

    @Override
    public synchronized RegisterStoreResponse register(RegisterStoreRequest request) {
        long id = request.getStoreId() == 0 ? addresses.size() + 1 : request.getStoreId();
        addresses.put(id, request.getAddress());
        return RegisterStoreResponse.newBuilder()
                .setClusterId(clusterId)
                .setStoreId(id)
                .setClusterVersion(ClusterVersion.LATEST)
                .build();
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        boolean isMember =
                bootstrapRegion.getPeersList().stream()
                        .anyMatch(peer -> peer.getStoreId() == request.getStoreId());
        return BootstrapResponse.newBuilder()
                .setBootstrapped(true)
                .addAllRegions(isMember ? List.of(bootstrapRegion) : List.of())
                .build();
    }

    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        heartbeats.add(request.getStoreId());
        return StoreHeartbeatResponse.getDefaultInstance();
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

    synchronized RegionHeartbeatResponse regionHeartbeat(RegionHeartbeatRequest request) {
        Region region = request.getRegion();
        long epoch = region.getEpoch().getConfVersion();
        long currentEpoch = descriptor.getEpoch().getConfVersion();
        if (epoch == currentEpoch && !region.equals(descriptor)) {
            return RegionHeartbeatResponse.newBuilder()
                    .setRejection("a different descriptor has the same epoch")
                    .build();
        }
        if (epoch > currentEpoch) {
            descriptor = region;
        }
        return RegionHeartbeatResponse.getDefaultInstance();
    }

    @Override
    public long allocatePeerId(long requestClusterId) {
        return nextPeerId.getAndIncrement();
    }

    @Override
    public synchronized List<StoreStatus> stores(long requestClusterId) {
        Set<Long> ids = new TreeSet<>(addresses.keySet());
        ids.addAll(listedOnly);
        return ids.stream()
                .map(id ->
                        StoreStatus.newBuilder()
                                .setLastHeartbeatMs(stopped.contains(id) ? 1 : 1_000_000)
                                .setStore(
                                        Store.newBuilder()
                                                .setId(id)
                                                .setAddress(addresses.getOrDefault(id, "")))
                                .build())
                .toList();
    }

    @Override
    public Optional<Region> region(long requestClusterId, Bytes key) {
        regionLookups.incrementAndGet();
        return Optional.of(descriptor());
    }
}
