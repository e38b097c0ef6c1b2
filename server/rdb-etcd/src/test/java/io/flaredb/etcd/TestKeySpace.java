package io.flaredb.etcd;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.etcd.gateway.GatewayLimits;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.storage.StorageOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.LoggerFactory;

/** A cluster of one store in this process, which serves an etcd key space on a free port. */
public final class TestKeySpace implements AutoCloseable {
    private static final HostAndPort ANY_PORT = new HostAndPort("127.0.0.1", 0);

    private final NodeServer cluster;
    private final EtcdServer server;
    private final ManagedChannel channel;

    public TestKeySpace(Path directory) {
        this(directory, ServerEnvironment.DEFAULT);
    }

    /** With TLS, {@link #channel} is not usable. */
    public TestKeySpace(Path directory, ServerEnvironment environment) {
        cluster =
                NodeServer.startAlone(
                        new NodeDirectory(directory),
                        ServerAddress.of(ANY_PORT),
                        StoreOptions.defaults()
                                .withEnvironment(environment)
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                .withInitialRegions(new InitialRegions(1, List.of())),
                        PdOptions.defaults().withEnvironment(environment),
                        failure ->
                                LoggerFactory.getLogger(TestKeySpace.class)
                                        .error("fatal error", failure));
        server = EtcdServer.start(cluster.store(), EtcdServer.DEFAULT_NAME, ANY_PORT);
        channel = connect(server.address());
    }

    public static ManagedChannel connect(HostAndPort address) {
        return Grpc.newChannelBuilder(address.toString(), InsecureChannelCredentials.create())
                .maxInboundMessageSize(Integer.MAX_VALUE)
                .build();
    }

    /** Serves the key space on a further port, which the caller closes. */
    public EtcdServer serve(GatewayLimits limits) {
        return EtcdServer.start(
                cluster.store(),
                EtcdServer.DEFAULT_NAME,
                ANY_PORT,
                EtcdServerOptions.DEFAULT,
                limits);
    }

    public NodeServer cluster() {
        return cluster;
    }

    /** Returns a new native client of the cluster. */
    public FlareDb connectNative() {
        return FlareDb.connect(
                cluster.address().toString(),
                FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30)));
    }

    public HostAndPort address() {
        return server.address();
    }

    public ManagedChannel channel() {
        return channel;
    }

    public KVGrpc.KVBlockingStub kv() {
        return KVGrpc.newBlockingStub(channel).withDeadlineAfter(1, TimeUnit.MINUTES);
    }

    public LeaseGrpc.LeaseBlockingStub leases() {
        return LeaseGrpc.newBlockingStub(channel).withDeadlineAfter(1, TimeUnit.MINUTES);
    }

    @Override
    public void close() {
        channel.shutdownNow();
        server.close();
        cluster.close();
    }
}
