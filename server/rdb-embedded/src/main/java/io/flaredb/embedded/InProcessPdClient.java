package io.flaredb.embedded;

import io.flaredb.bytes.Bytes;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RegisterStoreResponse;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Implements the store's {@link PdClient} by calling a placement driver in the same process.
 * Thread-safe.
 */
final class InProcessPdClient implements PdClient {
    private final PlacementDriver driver;

    InProcessPdClient(PlacementDriver driver) {
        this.driver = driver;
    }

    @Override
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        return call(() -> driver.registry().register(request));
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        return call(() -> driver.registry().bootstrap(request));
    }

    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        StoreHeartbeatResponse response = call(() -> driver.storeHeartbeats().process(request));
        driver.events().record(); // An embedded placement driver has no event thread.
        return response;
    }

    @Override
    public List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests) {
        return call(() -> driver.regionHeartbeats().processAll(requests));
    }

    @Override
    public AllocateSplitResponse allocateSplit(AllocateSplitRequest request) {
        return call(() -> {
            try {
                return driver.splits().allocate(request);
            } catch (PlacementDriverException.InvalidRequest e) {
                throw new IllegalArgumentException(e.getMessage(), e);
            }
        });
    }

    @Override
    public long allocatePeerId(long clusterId) {
        return call(driver::allocatePeerId);
    }

    @Override
    public List<StoreStatus> stores(long clusterId) {
        return call(driver.registry()::stores);
    }

    @Override
    public Optional<Region> region(long clusterId, Bytes key) {
        return call(() -> driver.routes().route(key).map(RegionRoute::getRegion));
    }

    private static <R> R call(Supplier<R> request) {
        try {
            return request.get();
        } catch (PlacementDriverException e) {
            String message = String.valueOf(e.getMessage());
            if (e instanceof PlacementDriverException.Unavailable
                    || e instanceof PlacementDriverException.NotLeader) {
                throw PdException.unreachable(message, e);
            }
            throw e instanceof PlacementDriverException.AddressTaken
                    ? PdException.addressTaken(message, e)
                    : PdException.rejected(message, e);
        }
    }
}
