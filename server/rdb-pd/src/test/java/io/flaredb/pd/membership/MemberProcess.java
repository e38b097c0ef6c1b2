package io.flaredb.pd.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.server.PdServices;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.tunnel.TunnelService;
import io.flaredb.testlog.PortAllocator;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** A PD server in the test's process. Like a node, it discards the data of a removed member. */
final class MemberProcess implements AutoCloseable {
    private static final Duration GRACE = Duration.ofSeconds(1);

    final PdNode node;
    final Path directory;
    private final PdServices services;
    private final RpcServer rpc;
    private final ManagedChannel channel;
    private final List<Throwable> fatalErrors = new CopyOnWriteArrayList<>();

    /** Starts the server, which is uninitialized if the directory is new. Port 0 selects a port. */
    MemberProcess(Path directory, int port, List<HostAndPort> join, PdOptions options) {
        this.directory = directory;
        node = PdNode.open(directory, options, fatalErrors::add);
        services = new PdServices(node, join, node::discardMember);
        rpc =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", port == 0 ? PortAllocator.port() : port),
                        options.environment(),
                        services.all(),
                        GRACE,
                        new EventLoops());
        services.describeClusterTo(TunnelService.serve(rpc, ServerAddress.of(rpc.address())));
        node.serveRaftWith(rpc::add);
        node.start(rpc.address().toString());
        channel = RpcChannel.to(rpc.address(), InsecureChannelCredentials.create()).build();
    }

    HostAndPort address() {
        return rpc.address();
    }

    /** Returns a stub whose calls the server does not forward. */
    PlacementDriverGrpc.PlacementDriverBlockingStub stub() {
        Metadata headers = new Metadata();
        headers.put(PdRedirect.NO_FORWARD, "1");
        return PlacementDriverGrpc.newBlockingStub(channel)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                .withDeadlineAfter(Duration.ofSeconds(30));
    }

    @Override
    public void close() {
        if (!node.isClosed()) {
            channel.shutdownNow();
            services.finish(GRACE);
            node.close();
            rpc.close();
        }
        assertThat(fatalErrors).isEmpty();
    }
}
