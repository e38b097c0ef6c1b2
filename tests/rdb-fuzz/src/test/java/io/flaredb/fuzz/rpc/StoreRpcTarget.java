package io.flaredb.fuzz.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.fuzz.harness.Finding;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.region.RegionPeer;
import io.grpc.MethodDescriptor;
import io.grpc.ServiceDescriptor;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Fuzzes a service of a store that holds the only replica of the only region. */
abstract class StoreRpcTarget extends RpcTarget {
    private static final ByteString PROBE_KEY = ByteString.copyFromUtf8("probe");

    /** The ID of the first lease that the samples grant. */
    private static final ByteString LEASE_ID =
            ByteString.fromHex("6c656173652d69640000000000000001");

    private @Nullable PlacementDriverServer pd;
    private @Nullable StoreServer store;
    private Region region = Region.getDefaultInstance();
    private List<RegionPeer> replicas = List.of();

    StoreRpcTarget(ServiceDescriptor service, Path directory) {
        super(service, directory);
    }

    StoreRpcTarget(List<ServiceDescriptor> services, Path directory) {
        super(services, directory);
    }

    /** Returns the address of the services. */
    HostAndPort serve(StoreServer started) {
        return started.address();
    }

    @Override
    HostAndPort start(Path dataDirectory) {
        pd = startPlacementDriver(dataDirectory.resolve("pd"));
        store =
                StoreServer.start(
                        dataDirectory.resolve("store"),
                        ANY_PORT,
                        List.of(pd.address()),
                        StoreOptions.defaults().withStorage(STORAGE),
                        FuzzHarness::report);
        HostAndPort address = serve(store);
        replicas = currentReplicas();
        region = replicas.getFirst().descriptor();
        return address;
    }

    @Override
    void stop() {
        Objects.requireNonNull(store).close();
        Objects.requireNonNull(pd).close();
    }

    @Override
    List<Message> samples(MethodDescriptor<?, ?> method) {
        return SampleRequests.of(
                method,
                Map.of(
                        "cluster_id",
                        CLUSTER_ID,
                        "region_id",
                        region.getId(),
                        "region_epoch",
                        region.getEpoch(),
                        "id_prefix",
                        LEASE_ID.substring(0, Long.BYTES),
                        "lease_id",
                        LEASE_ID,
                        "lease_ids",
                        LEASE_ID,
                        "ttl_ms",
                        1_000L));
    }

    @Override
    boolean needsRestart() {
        return !currentReplicas().equals(replicas);
    }

    private List<RegionPeer> currentReplicas() {
        return List.copyOf(Objects.requireNonNull(store).node().regions());
    }

    /**
     * Checks that the region still commits a write. A request may change the region's epoch after
     * its response, as {@code ReleaseMergeSource} does, so the write follows such changes.
     */
    void checkServing() {
        Region owner = probeRegion();
        RawPutResponse response = putProbe(owner);
        while (response.hasRegionError() && !probeRegion().equals(owner)) {
            owner = probeRegion();
            response = putProbe(owner);
        }
        if (response.hasRegionError()) {
            throw new Finding("region unavailable", response.toString());
        }
    }

    private Region probeRegion() {
        return currentReplicas().stream()
                .filter(each -> each.range().contains(Bytes.wrap(PROBE_KEY.toByteArray())))
                .findAny()
                .map(RegionPeer::descriptor)
                .orElse(region); // the request may have been a split
    }

    private RawPutResponse putProbe(Region owner) {
        RawPutRequest put =
                RawPutRequest.newBuilder()
                        .setContext(
                                RegionContext.newBuilder()
                                        .setClusterId(CLUSTER_ID)
                                        .setRegionId(owner.getId())
                                        .setRegionEpoch(owner.getEpoch()))
                        .setKey(PROBE_KEY)
                        .build();
        return FlareKvGrpc.newBlockingStub(client().channel())
                .withDeadlineAfter(TIMEOUT)
                .rawPut(put);
    }
}
