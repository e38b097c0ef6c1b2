package io.flaredb.server.placement;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.meta.Region;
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
import java.util.List;
import java.util.Optional;

/**
 * A store's client for the placement driver (PD). Methods block, are thread-safe, and throw {@link
 * PdException} if PD rejects the request or is unreachable.
 */
public interface PdClient {
    RegisterStoreResponse register(RegisterStoreRequest request);

    BootstrapResponse bootstrap(BootstrapRequest request);

    StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request);

    /** Sends up to 128 heartbeats, and returns their responses in the same order. */
    List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests);

    /**
     * Checks a split key and allocates the IDs of the new region.
     *
     * @throws IllegalArgumentException if the region must not be split at this key
     */
    AllocateSplitResponse allocateSplit(AllocateSplitRequest request);

    /** Allocates a peer ID that has never been used. */
    long allocatePeerId(long clusterId);

    /** Returns all stores of the cluster. */
    List<StoreStatus> stores(long clusterId);

    /** Returns PD's descriptor of the region that contains a key. */
    Optional<Region> region(long clusterId, Bytes key);
}
