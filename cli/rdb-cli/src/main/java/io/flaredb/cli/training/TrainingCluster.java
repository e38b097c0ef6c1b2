package io.flaredb.cli.training;

import com.google.common.io.Closer;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.node.monitor.MonitoringServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Three nodes in this process, with the etcd API and metrics, as {@code flaredb node} runs them.
 */
public final class TrainingCluster implements AutoCloseable {
    private static final int NODES = 3;
    private static final HostAndPort ANY_PORT = HostAndPort.parse("127.0.0.1:0");

    private final List<HostAndPort> addresses = new ArrayList<>();
    private final List<CompletableFuture<HostAndPort>> etcdAddresses = new ArrayList<>();
    private final Deque<Runnable> stopActions = new ConcurrentLinkedDeque<>();

    /** Starts the nodes in the background. They wait for {@code flaredb init}. */
    public TrainingCluster(Path directory, Consumer<Throwable> onFatal) throws IOException {
        try (Closer sockets = Closer.create()) {
            for (int i = 0; i < NODES; i++) {
                addresses.add(
                        ANY_PORT.withPort(sockets.register(new ServerSocket(0)).getLocalPort()));
            }
        }
        for (HostAndPort address : addresses) {
            etcdAddresses.add(
                    CompletableFuture.supplyAsync(
                            () ->
                                    start(
                                            directory.resolve("node-" + address.port()),
                                            address,
                                            onFatal),
                            task -> Thread.ofPlatform().daemon().start(task)));
        }
    }

    private HostAndPort start(Path directory, HostAndPort address, Consumer<Throwable> onFatal) {
        var monitoring = new MonitoringServer(ANY_PORT, 1, ServerEnvironment.DEFAULT, null);
        stopActions.push(monitoring::close);
        ServerEnvironment environment =
                monitoring.environment().withPeerMonitoring(new ClusterClock());
        NodeServer node =
                NodeServer.start(
                        new NodeDirectory(directory),
                        ServerAddress.of(address),
                        addresses,
                        StoreOptions.defaults()
                                .withEnvironment(environment)
                                .withInitialRegions(new InitialRegions(NODES, List.of())),
                        PdOptions.defaults().withEnvironment(environment),
                        onFatal);
        stopActions.push(node::close);
        EtcdServer etcd = EtcdServer.start(node.store(), EtcdServer.DEFAULT_NAME, ANY_PORT);
        stopActions.push(etcd::close);
        return etcd.address();
    }

    public HostAndPort endpoint() {
        return addresses.getFirst();
    }

    /** Waits until the nodes are ready. */
    public List<HostAndPort> etcdAddresses() {
        return etcdAddresses.stream()
                .map(address -> address.orTimeout(2, TimeUnit.MINUTES).join())
                .toList();
    }

    @Override
    public void close() {
        stopActions.forEach(Runnable::run);
    }
}
