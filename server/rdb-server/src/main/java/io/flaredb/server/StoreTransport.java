package io.flaredb.server;

import io.flaredb.proto.meta.Region;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.group.JRaftHost;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.placement.GrpcStoreAdminClient;
import io.flaredb.server.placement.PdClient;
import io.flaredb.server.placement.StoreAddressCache;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.StoreIdentity;
import java.util.function.Consumer;
import java.util.function.ToLongFunction;

/** The means by which a store reaches the other stores. The simulation replaces both. */
public record StoreTransport(RaftHost raft, StoreAdminClient admin) {
    /** Opens the transport of a store that has registered. */
    @FunctionalInterface
    public interface Factory {
        StoreTransport open(StoreIdentity self, StoreAddressCache addresses);
    }

    /** Returns the factory for SOFAJRaft and gRPC. */
    static Factory grpc(
            StorageEngine engine, PdClient pd, StoreOptions options, Consumer<Throwable> onFatal) {
        ServerEnvironment environment = options.environment();
        ToLongFunction<Region> sizeBytes =
                region -> engine.approximateSizeBytes(RegionDescriptors.rangeOf(region));
        return (self, addresses) -> {
            JRaftHost host =
                    JRaftHost.open(
                            engine,
                            new RaftOptions(
                                    self.clusterId(),
                                    self.storeId(),
                                    RaftTiming.of(options.electionTimeout()),
                                    options.snapshotCount(),
                                    HostRole.STORE),
                            addresses,
                            environment.channelCredentials(),
                            onFatal);
            host.publishMetrics(environment);
            host.adaptTo(environment.condition());
            return new StoreTransport(
                    host,
                    new GrpcStoreAdminClient(
                            environment,
                            addresses,
                            () -> addresses.update(pd.stores(self.clusterId())),
                            self.clusterId(),
                            self.storeId(),
                            sizeBytes));
        };
    }
}
