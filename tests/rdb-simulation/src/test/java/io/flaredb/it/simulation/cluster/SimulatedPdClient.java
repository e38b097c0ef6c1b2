package io.flaredb.it.simulation.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.world.SimulatedProcess;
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
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StoreHeartbeatRequest;
import io.flaredb.proto.pd.StoreHeartbeatResponse;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.PdException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/**
 * Connects a store to the placement driver. A call blocks its thread, so it takes no virtual time,
 * but the request or the response can be lost and a copy can arrive late.
 */
record SimulatedPdClient(SimulatedCluster cluster, SimulatedProcess process) implements PdClient {
    private static final long DISK_BYTES = 1L << 40;

    private <T> T call(Function<PlacementDriver, T> request) {
        SimulatedProcess server = cluster.pd.process();
        PlacementDriver driver = cluster.pd.driver();
        if (!cluster.network.passes(process, server)) {
            throw PdException.unreachable("the request was lost");
        }
        T response;
        try {
            response = request.apply(driver);
        } catch (PlacementDriverException e) {
            throw e instanceof PlacementDriverException.Unavailable
                    ? PdException.unreachable("the leader has failed", e)
                    : PdException.rejected(String.valueOf(e.getMessage()), e);
        } catch (RuntimeException e) {
            cluster.world.fail("the placement driver failed", e);
            throw e;
        }
        if (!cluster.network.passes(server, process)) {
            throw PdException.unreachable("the response was lost");
        }
        return response;
    }

    private <T> T callRepeatedly(Function<PlacementDriver, T> request) {
        T response = call(request);
        cluster.network.maybeDuplicate(
                cluster.pd.process(),
                () -> {
                    try {
                        var _ = request.apply(cluster.pd.driver());
                    } catch (PlacementDriverException e) {
                        cluster.pd.process().trace("rejects a late request: " + e.getMessage());
                    }
                });
        return response;
    }

    @Override
    public RegisterStoreResponse register(RegisterStoreRequest request) {
        return call(pd -> pd.registry().register(request));
    }

    @Override
    public BootstrapResponse bootstrap(BootstrapRequest request) {
        return call(pd -> pd.registry().bootstrap(request));
    }

    /** Replaces the figures of the real disk, which differ between runs. */
    @Override
    public StoreHeartbeatResponse storeHeartbeat(StoreHeartbeatRequest request) {
        var fixed = request.toBuilder();
        fixed.getStatsBuilder()
                .setCapacityBytes(DISK_BYTES)
                .setAvailableBytes(DISK_BYTES)
                .setUsedBytes(0);
        return callRepeatedly(pd -> pd.storeHeartbeats().process(fixed.build()));
    }

    @Override
    public List<RegionHeartbeatResponse> regionHeartbeats(List<RegionHeartbeatRequest> requests) {
        var scaled =
                requests.stream()
                        .map(each ->
                                each.toBuilder()
                                        .setApproximateSizeBytes(
                                                each.getApproximateKeys() * cluster.bytesPerKey)
                                        .build())
                        .toList();
        return callRepeatedly(pd -> {
            Map<Long, ScheduledStep> before = cluster.pd.state().steps();
            var responses = pd.regionHeartbeats().processAll(scaled);
            cluster.pd.state().steps().values().stream()
                    .filter(step -> !before.containsValue(step))
                    .forEach(this::trace);
            return responses;
        });
    }

    private void trace(ScheduledStep step) {
        String name = step.getScheduler() + " " + step.getKind().name().replace("STEP_KIND_", "");
        cluster.world.reached("scheduler " + name);
        cluster.pd
                .process()
                .trace(
                        "region %d %s, from store %d to store %d"
                                .formatted(
                                        step.getRegionId(),
                                        name,
                                        step.getSourceStoreId(),
                                        step.getTargetStoreId()));
    }

    @Override
    public AllocateSplitResponse allocateSplit(AllocateSplitRequest request) {
        return callRepeatedly(pd -> pd.splits().allocate(request));
    }

    @Override
    public long allocatePeerId(long clusterId) {
        return call(PlacementDriver::allocatePeerId);
    }

    @Override
    public List<StoreStatus> stores(long clusterId) {
        return call(pd -> pd.registry().stores());
    }

    @Override
    public Optional<Region> region(long clusterId, Bytes key) {
        return call(pd -> pd.routes().route(key).map(RegionRoute::getRegion));
    }
}
