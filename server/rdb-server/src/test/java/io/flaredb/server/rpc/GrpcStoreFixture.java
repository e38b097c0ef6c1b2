package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.traffic.RequestErrors;
import io.grpc.BindableService;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** A single-region store that is served over a real socket, with a client channel to it. */
final class GrpcStoreFixture implements AutoCloseable {
    private final RequestErrors errors = new RequestErrors();
    private final StoreNode node;
    private final KvService service;
    private final RpcServer server;
    private final ManagedChannel channel;

    GrpcStoreFixture(Path dataDir, ReadLimits limits, Consumer<Throwable> onFatal) {
        this(dataDir, TestStores.DEFAULTS, limits, onFatal);
    }

    GrpcStoreFixture(
            Path dataDir, StoreOptions options, ReadLimits limits, Consumer<Throwable> onFatal) {
        this(dataDir, new FakePdClient(), options, limits, onFatal);
    }

    GrpcStoreFixture(
            Path dataDir,
            FakePdClient pd,
            StoreOptions options,
            ReadLimits limits,
            Consumer<Throwable> onFatal) {
        node = StoreNode.open(dataDir, options.withReadLimits(limits), onFatal);
        node.join(pd, FakeClusterClient.of(node), "127.0.0.1:1");
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
        EventLoops loops = new EventLoops();
        service = new KvService(node.handler(), limits.maxUnsentBytes(), loops);
        var admission = new AdmissionControl(loops, options.environment(), errors);
        List<BindableService> services = new ArrayList<>();
        service.services().forEach(kv -> services.add(admission.guard(kv, KvService.OVERLOADED)));
        services.add(
                new WatchService(node.watches(), errors, options.environment().accessControl()));
        server =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        options.environment(),
                        services,
                        Duration.ofSeconds(5),
                        loops);
        channel =
                Grpc.newChannelBuilder(
                                server.address().toString(),
                                options.environment().channelCredentials())
                        .maxInboundMessageSize(32 << 20)
                        .build();
    }

    RequestErrors errors() {
        return errors;
    }

    StoreNode node() {
        return node;
    }

    KvService service() {
        return service;
    }

    RpcServer server() {
        return server;
    }

    ManagedChannel channel() {
        return channel;
    }

    /** Returns a request context with the region's current epoch. */
    RegionContext context() {
        Region region = node.regions().iterator().next().descriptor();
        return RegionContext.newBuilder()
                .setClusterId(node.identity().clusterId())
                .setRegionId(region.getId())
                .setRegionEpoch(region.getEpoch())
                .build();
    }

    @Override
    public void close() {
        channel.shutdownNow();
        server.close();
        node.close();
    }
}
