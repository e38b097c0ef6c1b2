package io.flaredb.cli.auth;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.flaredb.testfaults.TcpProxy;
import io.flaredb.testlog.PortAllocator;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** A placement driver and stores with TLS, in this process. */
final class SecuredStores implements AutoCloseable {
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<Throwable> fatal = new ConcurrentLinkedQueue<>();
    private final Path directory;
    private final TestCertificates certificates;
    private final ServerEnvironment environment;
    private final PlacementDriverServer pd;

    SecuredStores(Path directory) {
        this.directory = directory;
        certificates = new TestCertificates(directory.resolve("certs"));
        Identity node = certificates.node();
        environment =
                ServerEnvironment.DEFAULT.withCredentials(
                        node.serverCredentials(), node.channelCredentials());
        pd =
                open(
                        PlacementDriverServer.start(
                                HostAndPort.parse(PortAllocator.address()),
                                directory.resolve("pd"),
                                PdOptions.defaults().withEnvironment(environment),
                                fatal::add));
    }

    HostAndPort pdAddress() {
        return pd.address();
    }

    StoreServer addStore(String name, MeterRegistry meters) {
        return addStore(name, meters, ServerAddress.of(HostAndPort.parse(PortAllocator.address())));
    }

    /** Adds a store that clients reach through a proxy. */
    void addStoreBehind(TcpProxy proxy, String name) {
        HostAndPort listen = HostAndPort.parse(PortAllocator.address());
        proxy.forwardTo(listen.port());
        addStore(
                name,
                new SimpleMeterRegistry(),
                new ServerAddress(listen, listen.withPort(proxy.port())));
    }

    private StoreServer addStore(String name, MeterRegistry meters, ServerAddress address) {
        StoreServer store =
                open(
                        StoreServer.listen(
                                directory.resolve(name),
                                address,
                                List.of(pd.address()),
                                StoreOptions.defaults()
                                        .withHeartbeatInterval(Duration.ofMillis(100))
                                        .withEnvironment(environment.withMeterRegistry(meters)),
                                List.of(),
                                fatal::add));
        store.join();
        return store;
    }

    FlareDb connect(String user) {
        return connect(user, Duration.ofSeconds(30));
    }

    FlareDb connect(String user, Duration timeout) {
        Identity identity = certificates.client(user);
        return open(
                FlareDb.connect(
                        pd.address().toString(),
                        FlareDbOptions.defaults()
                                .withTimeout(timeout)
                                .withTls(identity.ca(), identity.cert(), identity.key())));
    }

    ManagedChannel channel(HostAndPort address, String user) {
        ManagedChannel channel =
                Grpc.newChannelBuilder(
                                address.toString(), certificates.client(user).channelCredentials())
                        .build();
        opened.add(channel::shutdownNow);
        return channel;
    }

    private <T extends AutoCloseable> T open(T resource) {
        opened.add(resource);
        return resource;
    }

    @Override
    public void close() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
        assertThat(fatal).isEmpty();
    }
}
