package io.flaredb.rpc;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.PeerCertificate;
import io.flaredb.rpc.connection.ConnectionLimiter;
import io.flaredb.rpc.connection.ProtocolSniffer;
import io.flaredb.rpc.connection.TlsConnectionGuard;
import io.flaredb.rpc.decoding.DecodingLimits;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.grpc.Attributes;
import io.grpc.BindableService;
import io.grpc.DecompressorRegistry;
import io.grpc.Grpc;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServerTransportFilter;
import io.grpc.Status;
import io.grpc.TlsServerCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolNames;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A further port of an {@link RpcServer}, for the clients of another system. It serves gRPC and
 * HTTP/1. It shares the server's event loops, connection limits and memory limit, so a process
 * needs no larger budgets for it.
 *
 * <p>Unlike the server's own port, it accepts compressed requests, and keeps idle connections that
 * have made no call. Handlers must not block. Thread-safe.
 */
public final class SecondaryPort implements AutoCloseable {
    /** Some client libraries acknowledge pings late while the application makes no calls. */
    private static final Duration KEEPALIVE = Duration.ofSeconds(30);

    /** Creates the handlers for a connection that uses HTTP/1. */
    @FunctionalInterface
    public interface HttpProtocol {
        /**
         * Returns the handlers in the order of the pipeline.
         *
         * @param transport the attributes for the calls of the connection
         * @param interceptors authenticate and admit a call; the last one must run first
         */
        List<ChannelHandler> handlers(Attributes transport, List<ServerInterceptor> interceptors);
    }

    /**
     * The TLS of a port that does not use the server's certificates. Its handshake requires a
     * client certificate.
     *
     * @param client the identity of every client, whatever names its certificate has
     */
    public record DedicatedTls(TlsFiles files, CallerIdentity client) {}

    private final ConnectionLimiter connections;
    private final boolean needsCertificate;
    private final @Nullable TlsConnectionGuard tls;
    private final @Nullable SslContext tlsContext;
    private final HttpProtocol http;
    private final List<ServerTransportFilter> filters;
    private final List<ServerInterceptor> interceptors;
    private final HealthReporter health;
    private final StreamRegistry healthStreams = new StreamRegistry(Status.OK);
    private final Duration grace;
    private final Server server;
    private final HostAndPort address;

    /**
     * Starts to listen. The health service reports NOT_SERVING until {@link #becomeReady}.
     *
     * @param listen port 0 selects a free port
     * @param dedicatedTls null for the server's TLS, if it has any
     * @param authenticator replaces the server's access rules, also for the health service
     * @param grace how long {@link #close()} waits for in-flight calls
     * @throws CannotListenException if the address is in use, is not local, or cannot be resolved
     */
    public SecondaryPort(
            RpcServer primary,
            HostAndPort listen,
            @Nullable DedicatedTls dedicatedTls,
            List<? extends BindableService> services,
            DecodingLimits limits,
            ServerInterceptor authenticator,
            HttpProtocol http,
            RpcMetrics metrics,
            Duration grace) {
        ServerEnvironment environment = primary.environment();
        this.connections = primary.connections();
        this.needsCertificate = dedicatedTls != null;
        this.tls =
                dedicatedTls == null
                        ? primary.tls()
                        : new TlsConnectionGuard(
                                dedicatedTls.files(),
                                (TlsServerCredentials) dedicatedTls.files().serverCredentials(),
                                primary.audit());
        this.http = http;
        this.grace = grace;
        if (tls == null
                && !(environment.serverCredentials() instanceof InsecureServerCredentials)) {
            throw new CannotListenException(listen, "its TLS credentials must come from TlsFiles");
        }
        // HTTP/1.1 is preferred: gRPC clients offer only HTTP/2, and other clients offer both.
        tlsContext =
                tls == null
                        ? null
                        : tls.newContext(
                                ApplicationProtocolNames.HTTP_1_1, ApplicationProtocolNames.HTTP_2);
        filters =
                List.of(
                        connections.lookup(),
                        new SessionReader(),
                        dedicatedTls == null
                                ? PeerCertificate.reader(environment.accessControl())
                                : PeerCertificate.reader(
                                        environment.accessControl(), _ -> dedicatedTls.client()));
        interceptors = List.of(connections.admission(), authenticator);
        health = new HealthReporter(environment.clock()::nanoTime);

        // For gRPC the port is plaintext, because TLS must end before the protocol is known.
        NettyServerBuilder builder =
                RpcServer.newBuilder(
                                listen,
                                InsecureServerCredentials.create(),
                                primary.loops(),
                                KEEPALIVE)
                        .decompressorRegistry(DecompressorRegistry.getDefaultInstance())
                        .channelFactory(connections.listenChannels(this::onAccepted, false))
                        .intercept(new EagerHeadersInterceptor());
        filters.forEach(builder::addTransportFilter);
        primary.memory().install(builder, ConnectionLimiter::channelOf);
        interceptors.forEach(builder::intercept);
        builder.addStreamTracerFactory(metrics);
        builder.addService(
                ServerInterceptors.intercept(
                        DecodingCallHandler.bind(
                                health.service(), RpcServer.MAX_BUILT_IN_MESSAGE_BYTES),
                        healthStreams));
        for (BindableService service : services) {
            ServerServiceDefinition definition = DecodingCallHandler.bind(service, limits);
            builder.addService(definition);
        }
        server = builder.build();
        try {
            server.start();
        } catch (IOException e) {
            throw CannotListenException.of(listen, e);
        }
        address = listen.withPort(server.getPort());
    }

    private void onAccepted(Channel channel) {
        if (tls != null && tlsContext != null) {
            tls.add(channel, () -> {});
            SslHandler handler = tlsContext.newHandler(channel.alloc());
            if (needsCertificate) {
                handler.engine().setNeedClientAuth(true);
            }
            channel.pipeline().addLast(handler);
        }
        channel.pipeline()
                .addLast(
                        new ProtocolSniffer(
                                RpcServer.HANDSHAKE_TIMEOUT,
                                () -> http.handlers(attributesOf(channel), interceptors)));
    }

    private Attributes attributesOf(Channel channel) {
        Attributes transport =
                Attributes.newBuilder()
                        .set(Grpc.TRANSPORT_ATTR_LOCAL_ADDR, channel.localAddress())
                        .set(Grpc.TRANSPORT_ATTR_REMOTE_ADDR, channel.remoteAddress())
                        .build();
        for (ServerTransportFilter filter : filters) {
            transport = filter.transportReady(transport);
        }
        return transport;
    }

    /** Returns the listen address with the port that was actually bound. */
    public HostAndPort address() {
        return address;
    }

    public void becomeReady() {
        health.becomeReady();
    }

    /** Stops accepting connections and calls. In-flight calls continue. Idempotent. */
    public void stopAccepting() {
        health.stop();
        server.shutdown();
        healthStreams.closeAll();
    }

    /** Like {@link RpcServer#close}. Call it before the server closes. */
    @Override
    public void close() {
        stopAccepting();
        RpcServer.awaitTermination(server, grace);
    }

    /** Sets the attribute that gRPC sets if it handles TLS itself. */
    private static final class SessionReader extends ServerTransportFilter {
        @Override
        public Attributes transportReady(Attributes transport) {
            Channel channel = ConnectionLimiter.channelOf(transport);
            SslHandler handler = channel == null ? null : channel.pipeline().get(SslHandler.class);
            return handler == null
                    ? transport
                    : transport.toBuilder()
                            .set(Grpc.TRANSPORT_ATTR_SSL_SESSION, handler.engine().getSession())
                            .build();
        }
    }
}
