package io.flaredb.pd.server;

import static io.flaredb.rpc.bytes.ByteStrings.toBytes;
import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.GetConfigResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.proto.pd.TrafficSample;
import io.flaredb.rpc.auth.BoundaryMask;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The routes, regions, request rates and settings as one caller may see them. Every response of the
 * placement driver that has keys and is open to all users comes from here. See {@link
 * BoundaryMask}.
 */
final class TopologyView {
    private static final int MAX_SPARE_STORES = 3;

    private final PlacementDriver driver;
    private final Privileges caller;

    TopologyView(PlacementDriver driver, Privileges caller) {
        this.driver = driver;
        this.caller = caller;
    }

    long clusterId() {
        return driver.clusterId();
    }

    /** Returns the route that contains a key, which may be that of a gap. */
    Optional<RegionRoute> route(Bytes key) {
        BoundaryMask mask = caller.boundaryMask();
        return driver.routes()
                .route(mask.roundDown(key))
                .map(route ->
                        shrink(route)
                                .filter(shrunk -> rangeOf(shrunk).contains(key))
                                .orElseGet(() -> gap(mask.gapAround(key), route)));
    }

    /**
     * Any store can forward. A gap has the peers of its left neighbor, and further stores for the
     * time when those are down.
     */
    private RegionRoute gap(KeyRange range, RegionRoute neighbor) {
        RegionRoute.Builder gap = RegionRoute.newBuilder().addAllStores(neighbor.getStoresList());
        gap.getRegionBuilder()
                .setStartKey(toProto(range.startInclusive()))
                .setEndKey(toProto(range.endExclusive()))
                .setEpoch(KvMethod.GAP_EPOCH)
                .addAllPeers(neighbor.getRegion().getPeersList());
        List<Long> listed =
                neighbor.getRegion().getPeersList().stream().map(Peer::getStoreId).toList();
        driver.registry().stores().stream()
                .filter(status -> status.getState() == StoreState.STORE_STATE_UP)
                .map(StoreStatus::getStore)
                .filter(store -> !listed.contains(store.getId()))
                .limit(MAX_SPARE_STORES)
                .forEach(store ->
                        gap.addStores(store)
                                .getRegionBuilder()
                                .addPeersBuilder()
                                .setStoreId(store.getId()));
        return gap.build();
    }

    /** Returns the first routes that overlap a range, without the gaps. */
    List<RegionRoute> routes(KeyRange range, int limit) {
        BoundaryMask mask = caller.boundaryMask();
        List<RegionRoute> routes = new ArrayList<>();
        Bytes next = mask.roundDown(range.startInclusive());
        do {
            List<RegionRoute> found =
                    driver.routes()
                            .scan(new KeyRange(next, range.endExclusive()), limit - routes.size());
            found.stream()
                    .flatMap(route -> shrink(route).stream())
                    .filter(route -> !rangeOf(route).intersect(range).isEmpty())
                    .forEach(routes::add);
            next =
                    found.isEmpty()
                            ? Bytes.EMPTY
                            : mask.roundUp(rangeOf(found.getLast()).endExclusive());
        } while (!next.isEmpty() && routes.size() < limit);
        return routes;
    }

    private Optional<RegionRoute> shrink(RegionRoute route) {
        return caller.boundaryMask()
                .shrink(route.getRegion())
                .map(region -> route.toBuilder().setRegion(region).build());
    }

    /**
     * Returns the first regions of a range, including those within gaps. Hidden boundaries are
     * rounded up.
     *
     * @param startRegionId replaces the start of the range unless it is 0
     */
    List<RegionRoute> listing(KeyRange range, long startRegionId, int limit) {
        BoundaryMask mask = caller.boundaryMask();
        Bytes start =
                startRegionId == 0
                        ? mask.roundDown(range.startInclusive())
                        : driver.routes().startOfRegion(startRegionId).orElse(Bytes.EMPTY);
        return driver
                .routes()
                .scan(new KeyRange(start, mask.roundUp(range.endExclusive())), limit)
                .stream()
                .map(this::roundUp)
                .toList();
    }

    private RegionRoute roundUp(RegionRoute route) {
        RegionRoute.Builder rounded = route.toBuilder();
        rounded.getRegionBuilder()
                .setStartKey(roundUp(route.getRegion().getStartKey()))
                .setEndKey(roundUp(route.getRegion().getEndKey()));
        return rounded.build();
    }

    List<TrafficSample> activity(long afterMs) {
        return driver.activity().samplesAfter(afterMs).stream().map(this::roundUp).toList();
    }

    private TrafficSample roundUp(TrafficSample sample) {
        TrafficSample.Builder rounded = sample.toBuilder();
        for (var range : rounded.getRangesBuilderList()) {
            range.setStartKey(roundUp(range.getStartKey())).setEndKey(roundUp(range.getEndKey()));
        }
        return rounded.build();
    }

    private ByteString roundUp(ByteString boundary) {
        return toProto(caller.boundaryMask().display(toBytes(boundary)));
    }

    /** Omits the protected prefixes and initial split keys that the caller may not read. */
    GetConfigResponse config() {
        GetConfigResponse.Builder response = driver.scheduling().config().toBuilder();
        keepReadable(response.getRegionSettingsBuilder());
        var config = response.getConfigBuilder();
        if (config.hasRegionSettings()) {
            keepReadable(config.getRegionSettingsBuilder());
        }
        if (config.hasPendingBootstrap()) {
            List<ByteString> keys = readable(config.getPendingBootstrap().getSplitKeysList());
            config.getPendingBootstrapBuilder().clearSplitKeys().addAllSplitKeys(keys);
        }
        return response.build();
    }

    private void keepReadable(RegionSettings.Builder settings) {
        List<ByteString> prefixes = readable(settings.getProtectedPrefixesList());
        settings.clearProtectedPrefixes().addAllProtectedPrefixes(prefixes);
    }

    private List<ByteString> readable(List<ByteString> keys) {
        return keys.stream().filter(key -> caller.allows(KeyAccess.READ, toBytes(key))).toList();
    }

    private static KeyRange rangeOf(RegionRoute route) {
        return ClusterState.rangeOf(route.getRegion());
    }
}
