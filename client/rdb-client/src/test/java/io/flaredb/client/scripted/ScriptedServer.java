package io.flaredb.client.scripted;

import io.grpc.Attributes;
import io.grpc.BindableService;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.ServerCredentials;
import io.grpc.ServerTransportFilter;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** A real gRPC server on a loopback port that can be stopped and restarted. */
public final class ScriptedServer implements AutoCloseable {
    // Below Linux's ephemeral range, so that no other socket is assigned the port while the server
    // is stopped.
    private static final int FIRST_PORT = 10_240;
    private static final int PORTS = 20_000;
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(new Random().nextInt(PORTS));

    /** The number of connections since the first start. */
    public final AtomicInteger connections = new AtomicInteger();

    private final List<BindableService> services;
    private final ServerCredentials credentials;
    private final int port;
    private Server server;

    private ScriptedServer(
            ServerCredentials credentials, List<BindableService> services, int port) {
        this.credentials = credentials;
        this.services = services;
        this.port = port;
        this.server = listen();
    }

    public static ScriptedServer start(BindableService... services) {
        return start(InsecureServerCredentials.create(), services);
    }

    public static ScriptedServer start(ServerCredentials credentials, BindableService... services) {
        return new ScriptedServer(credentials, List.of(services), freePort());
    }

    /**
     * Returns a free port that no other server in this JVM has used. Otherwise the client of a
     * stopped server could reach the server of a concurrent test.
     */
    private static int freePort() {
        IOException last = null;
        for (int i = 0; i < PORTS; i++) {
            int port = FIRST_PORT + NEXT_PORT.getAndIncrement() % PORTS;
            try (ServerSocket socket = new ServerSocket()) {
                socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
                return port;
            } catch (IOException taken) {
                last = taken;
            }
        }
        throw new IllegalStateException("no port is free", last);
    }

    private Server listen() {
        try {
            NettyServerBuilder builder =
                    NettyServerBuilder.forAddress(
                                    new InetSocketAddress(InetAddress.getLoopbackAddress(), port),
                                    credentials)
                            .maxInboundMessageSize(32 * 1024 * 1024)
                            .addTransportFilter(new CountConnections());
            services.forEach(builder::addService);
            return builder.build().start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private final class CountConnections extends ServerTransportFilter {
        @Override
        public Attributes transportReady(Attributes attributes) {
            connections.incrementAndGet();
            return attributes;
        }
    }

    public int port() {
        return port;
    }

    public String address() {
        return "127.0.0.1:" + port;
    }

    /** Closes all connections and stops listening. */
    public void stop() {
        server.shutdownNow();
        try {
            server.awaitTermination(10, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    public void restart() {
        server = listen();
    }

    @Override
    public void close() {
        stop();
    }
}
