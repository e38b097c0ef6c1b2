package io.flaredb.rpc;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.AccessInterceptor;
import io.flaredb.rpc.auth.AuditInterceptor;
import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.MessageAccessInterceptor;
import io.flaredb.rpc.auth.PeerCertificate;
import io.flaredb.rpc.connection.ConnectionLimiter;
import io.flaredb.rpc.connection.PeerConnectionMover;
import io.flaredb.rpc.connection.TlsConnectionGuard;
import io.flaredb.rpc.decoding.BoundedDecoder;
import io.flaredb.rpc.memory.InboundMemoryLimiter;
import io.flaredb.rpc.monitor.LagMonitor;
import io.flaredb.rpc.monitor.RpcMetrics;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.TickExecutor;
import io.grpc.Attributes;
import io.grpc.BindableService;
import io.grpc.Codec;
import io.grpc.DecompressorRegistry;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.ServerCredentials;
import io.grpc.ServerInterceptors;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.AdaptiveRecvByteBufAllocator;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.protobuf.services.ProtoReflectionServiceV1;
import io.grpc.util.MutableHandlerRegistry;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A gRPC server on Netty that adds the health and reflection (v1) services to the services it is
 * given.
 *
 * <p>Handlers run on the event loop ({@code directExecutor}) and must not block. They must dispatch
 * work that waits for a disk or a lock to their own bounded queue. Input that is not valid HTTP/2
 * closes only the connection that sent it. Every request is decoded by a {@link BoundedDecoder}.
 * With TLS, every call is checked by an {@link AccessInterceptor}.
 *
 * <p>To shut down gracefully, call {@link #stopAccepting()}, close any long-lived streams (gRPC
 * would wait for them indefinitely), and then call {@link #close()}. Thread-safe.
 */
public final class RpcServer implements AutoCloseable {
    /**
     * The maximum request size: the largest batch that {@code SizeLimits} permits plus protobuf
     * overhead.
     */
    public static final int MAX_INBOUND_MESSAGE_BYTES = 32 * 1024 * 1024;

    /** The maximum size of a call's headers. */
    private static final int MAX_METADATA_BYTES = 8 * 1024;

    /** The maximum size of a health or reflection request, which the response may repeat. */
    static final int MAX_BUILT_IN_MESSAGE_BYTES = 4 * 1024;

    private static final Logger LOG = LoggerFactory.getLogger(RpcServer.class);

    /**
     * The minimum interval between a client's keepalive pings. A client that pings more often is
     * disconnected.
     */
    private static final Duration MIN_CLIENT_KEEPALIVE = Duration.ofSeconds(5);

    /** A connection that has not shown its protocol within this time is closed. */
    static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(10);

    /**
     * The keepalive interval and timeout. The server pings a client that has been idle for this
     * long. If the client does not respond within the same time, its connection is closed and its
     * calls are cancelled. A new connection must also make its first call within this time.
     */
    private static final Duration KEEPALIVE = Duration.ofSeconds(10);

    /**
     * Compression is disabled, because a few compressed KiB could expand to the maximum message
     * size.
     */
    public static final DecompressorRegistry NO_DECOMPRESSORS =
            DecompressorRegistry.emptyInstance().with(Codec.Identity.NONE, false);

    private static final Duration FORCED_SHUTDOWN_TIMEOUT = Duration.ofSeconds(1);

    private final List<Server> servers = new CopyOnWriteArrayList<>();
    private final List<ServerServiceDefinition> definitions = new ArrayList<>();
    private final HealthReporter health;
    private final ScheduledFuture<?> periodicChecks;
    private final StreamRegistry builtInStreams = new StreamRegistry(Status.OK);
    private final StreamRegistry internalStreams =
            new StreamRegistry(Status.UNAVAILABLE.withDescription("the server is stopping"));
    private final MutableHandlerRegistry internalServices = new MutableHandlerRegistry();
    private final InboundMemoryLimiter memory;
    private final ConnectionLimiter connections;
    private final HostAndPort address;
    private final Duration grace;
    private final Duration keepAlive;
    private final EventLoops loops;
    private final ServerEnvironment environment;
    private final @Nullable TlsConnectionGuard tls;
    private final AccessControl access;
    private final AtomicBoolean stopping = new AtomicBoolean();

    private RpcServer(
            HostAndPort requested,
            ServerEnvironment environment,
            List<? extends BindableService> services,
            Duration grace,
            EventLoops loops,
            Duration keepAlive,
            long maxInFlightBytes) {
        this.environment = environment;
        this.grace = grace;
        this.loops = loops;
        this.keepAlive = keepAlive;
        LongSupplier nanoClock = environment.clock().monotonicClock();
        access = environment.accessControl();
        health = new HealthReporter(nanoClock);
        tls = TlsConnectionGuard.of(environment.serverCredentials(), access.audit());
        connections =
                new ConnectionLimiter(
                        environment.connectionLimits(),
                        maxInFlightBytes,
                        keepAlive,
                        nanoClock,
                        access.isEnabled());
        memory =
                new InboundMemoryLimiter(
                        maxInFlightBytes, MAX_INBOUND_MESSAGE_BYTES, access.isEnabled(), nanoClock);
        for (BindableService service :
                List.of(health.service(), ProtoReflectionServiceV1.newInstance())) {
            ServerServiceDefinition definition = bind(service, MAX_BUILT_IN_MESSAGE_BYTES, access);
            definitions.add(ServerInterceptors.intercept(definition, builtInStreams));
        }
        for (BindableService service : services) {
            ServerServiceDefinition definition = bind(service, MAX_INBOUND_MESSAGE_BYTES, access);
            definitions.add(definition);
            health.addService(definition.getServiceDescriptor().getName());
        }

        servers.add(listen(requested));
        address = requested.withPort(servers.getFirst().getPort());
        environment.readiness().add(health::problems);
        if (!environment.condition().equals(ServerCondition.UNMONITORED)) {
            environment
                    .condition()
                    .measureLagWith(
                            new LagMonitor(loops.group(), loops::clientProgress)::lagMillis);
        }
        if (environment.meterRegistry() != ServerEnvironment.NO_METRICS) {
            access.audit().registerMetrics(environment.meterRegistry());
            connections.registerMetrics(environment.meterRegistry(), address.toString());
        }

        this.periodicChecks =
                loops.group()
                        .scheduleAtFixedRate(
                                () -> {
                                    health.update();

                                    access.audit().reportSuppressed();
                                },
                                TickExecutor.untilNext(HealthReporter.UPDATE_INTERVAL),
                                HealthReporter.UPDATE_INTERVAL.toNanos(),
                                TimeUnit.NANOSECONDS);
    }

    /**
     * Starts a server that accepts calls immediately. The health service reports NOT_SERVING until
     * {@link #becomeReady()} is called.
     *
     * @param address the listen address; port 0 selects a free port
     * @param grace how long {@link #close()} waits for in-flight calls
     * @throws CannotListenException if the address is in use, is not local, or cannot be resolved
     */
    public static RpcServer start(
            HostAndPort address,
            ServerCredentials credentials,
            List<? extends BindableService> services,
            Duration grace) {
        ServerEnvironment defaults = ServerEnvironment.DEFAULT;
        return start(
                address,
                defaults.withCredentials(credentials, defaults.channelCredentials()),
                services,
                grace,
                new EventLoops());
    }

    /**
     * Starts a server with the credentials, connection limits and metrics of an environment.
     *
     * @param loops closed when the server closes or fails to start
     * @see #start(HostAndPort, ServerCredentials, List, Duration)
     */
    public static RpcServer start(
            HostAndPort address,
            ServerEnvironment environment,
            List<? extends BindableService> services,
            Duration grace,
            EventLoops loops) {
        return start(
                address,
                environment,
                services,
                grace,
                loops,
                KEEPALIVE,
                HeapBudget.CLIENT_MESSAGES.bytes());
    }

    /** Starts a server with a custom keepalive and memory limit. Visible for tests. */
    static RpcServer start(
            HostAndPort address,
            ServerEnvironment environment,
            List<? extends BindableService> services,
            Duration grace,
            EventLoops loops,
            Duration keepAlive,
            long maxInFlightBytes) {
        try {
            return new RpcServer(
                    address, environment, services, grace, loops, keepAlive, maxInFlightBytes);
        } catch (CannotListenException e) {
            loops.close();
            throw e;
        }
    }

    private Server listen(HostAndPort port) {
        NettyServerBuilder builder =
                newBuilder(
                                port,
                                tls == null ? environment.serverCredentials() : tls.credentials(),
                                loops,
                                keepAlive)
                        .decompressorRegistry(NO_DECOMPRESSORS)
                        .fallbackHandlerRegistry(new RejectedMethods(internalServices))
                        .addServices(definitions)
                        .addStreamTracerFactory(InboundProgress.FACTORY)
                        .intercept(new EagerHeadersInterceptor());
        if (environment.meterRegistry() != ServerEnvironment.NO_METRICS) {
            builder.addStreamTracerFactory(new RpcMetrics(environment.meterRegistry()));
        }
        builder.channelFactory(
                        connections.listenChannels(
                                channel -> onAccepted(channel, tls, environment, loops), true))
                .addTransportFilter(connections.lookup());
        memory.install(builder, ConnectionLimiter::channelOf);
        builder.intercept(connections.admission());
        if (access.isEnabled()) {
            // The last interceptor runs first.
            builder.addTransportFilter(PeerCertificate.reader(access))
                    .intercept(new AccessInterceptor(access));
        }
        try {
            return builder.build().start();
        } catch (IOException e) {
            throw CannotListenException.of(port, e);
        }
    }

    /** Returns a builder with the settings that all ports have in common. */
    static NettyServerBuilder newBuilder(
            HostAndPort address,
            ServerCredentials credentials,
            EventLoops loops,
            Duration keepAlive) {
        InetSocketAddress socketAddress = address.resolve();
        if (socketAddress.isUnresolved()) {
            throw new CannotListenException(address, "unknown host");
        }
        return NettyServerBuilder.forAddress(socketAddress, credentials)
                .bossEventLoopGroup(loops.group())
                .workerEventLoopGroup(loops.group())
                // Netty's default lets one connection delay the others by 1 MiB of requests.
                .withChildOption(
                        ChannelOption.RECVBUF_ALLOCATOR,
                        new AdaptiveRecvByteBufAllocator().maxMessagesPerRead(1))
                .directExecutor()
                // A SilenceTimeout replaces gRPC's, which counts the server's own delays.
                .handshakeTimeout(Long.MAX_VALUE, TimeUnit.MILLISECONDS)
                .maxInboundMessageSize(MAX_INBOUND_MESSAGE_BYTES)
                .maxInboundMetadataSize(MAX_METADATA_BYTES)
                .keepAliveTime(keepAlive.toMillis(), TimeUnit.MILLISECONDS)
                .keepAliveTimeout(keepAlive.toMillis(), TimeUnit.MILLISECONDS)
                .permitKeepAliveTime(MIN_CLIENT_KEEPALIVE.toMillis(), TimeUnit.MILLISECONDS)
                .permitKeepAliveWithoutCalls(true);
    }

    /** Adds request decoding to a service, and the access checks that need decoded requests. */
    private static ServerServiceDefinition bind(
            BindableService service, int maxBytes, AccessControl access) {
        ServerServiceDefinition audited =
                ServerInterceptors.intercept(service, new AuditInterceptor(access.audit()));
        ServerServiceDefinition checked =
                access.isEnabled()
                        ? ServerInterceptors.intercept(
                                audited, new MessageAccessInterceptor(access))
                        : audited;
        return DecodingCallHandler.bind(() -> checked, maxBytes);
    }

    /**
     * Adds a service for server-to-server traffic; until then, its calls fail with UNIMPLEMENTED.
     * These services have their own inbound memory limit, and {@link #close()} closes their streams
     * instead of waiting for them.
     */
    public void add(BindableService service) {
        ServerServiceDefinition definition = bind(service, MAX_INBOUND_MESSAGE_BYTES, access);
        memory.addPeerService(definition.getServiceDescriptor());
        register(definition);
    }

    /** Like {@link #add}, but the requests count against the clients' inbound memory limit. */
    public void addForClients(BindableService service, int maxRequestBytes) {
        register(bind(service, maxRequestBytes, access));
    }

    private void register(ServerServiceDefinition definition) {
        internalServices.addService(ServerInterceptors.intercept(definition, internalStreams));
    }

    /**
     * Counts a socket that a service opens for a client as a client connection.
     *
     * @param transport the attributes of the client's call
     * @param onEvicted must close the socket; runs on the call's event loop
     * @return the action that must run once to release the slot, or null at the connection limit
     */
    public @Nullable Runnable tryAcquireClientSlot(
            CallerIdentity caller, Attributes transport, Runnable onEvicted) {
        return connections.tryAcquireClientSlot(caller, transport, onEvicted);
    }

    public AuditLog audit() {
        return access.audit();
    }

    public EventLoops loops() {
        return loops;
    }

    ServerEnvironment environment() {
        return environment;
    }

    @Nullable TlsConnectionGuard tls() {
        return tls;
    }

    ConnectionLimiter connections() {
        return connections;
    }

    public InboundMemoryLimiter memory() {
        return memory;
    }

    /** Returns the event loop on which the calling handler runs. */
    public EventLoop currentLoop() {
        return (EventLoop) loops.current();
    }

    /** Makes the health service report SERVING for the whole server ("") and for each service. */
    public void becomeReady() {
        health.becomeReady();
    }

    /**
     * Makes the health service report NOT_SERVING, for a service and for the whole server, when a
     * condition has been false for two seconds.
     *
     * @param service the full gRPC service name
     * @param problem the reason that the readiness check gives while the service is not serving
     * @param condition polled on an event loop, so it must not block
     */
    public void setHealthCondition(String service, String problem, BooleanSupplier condition) {
        health.setCondition(service, problem, condition);
    }

    /**
     * Sets what the readiness check names as the cause of the wait until {@link #becomeReady()}.
     */
    public void setWaitingFor(String cause) {
        health.setWaitingFor(cause);
    }

    /**
     * Also serves everything at another address, within the same limits. Returns the bound port.
     *
     * @throws CannotListenException if the address cannot be bound
     */
    public int listenAlso(HostAndPort other) {
        Server server = listen(other);
        servers.add(server);
        return server.getPort();
    }

    /** Returns the listen address with the port that was actually bound. */
    public HostAndPort address() {
        return address;
    }

    /**
     * Stops accepting connections and calls, and makes the health service report NOT_SERVING.
     * Health and reflection streams are closed; health watches receive the new status first. Other
     * in-flight calls continue. Idempotent.
     */
    public void stopAccepting() {
        if (stopping.compareAndSet(false, true)) {
            periodicChecks.cancel(false);
            health.stop();
            servers.forEach(Server::shutdown);
            builtInStreams.closeAll();
        }
    }

    /**
     * Stops accepting calls, waits up to the grace period for in-flight calls, and cancels those
     * that remain. An interrupt ends the wait early and leaves the interrupt flag set. Idempotent.
     */
    @Override
    public void close() {
        stopAccepting();
        internalStreams.closeAll();
        servers.forEach(server -> awaitTermination(server, grace));
        loops.close();
    }

    static void awaitTermination(Server server, Duration grace) {
        try {
            if (!server.awaitTermination(grace.toNanos(), TimeUnit.NANOSECONDS)) {
                LOG.warn(
                        "cancelling calls that are still in flight after the shutdown"
                                + " grace period of {}",
                        grace);
                server.shutdownNow();
                server.awaitTermination(FORCED_SHUTDOWN_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) {
            server.shutdownNow();
            Thread.currentThread().interrupt();
        }
    }

    private static void onAccepted(
            Channel channel,
            @Nullable TlsConnectionGuard tls,
            ServerEnvironment environment,
            EventLoops loops) {
        var mover = new PeerConnectionMover(loops.peerGroup());
        if (tls != null) {
            tls.add(
                    channel,
                    () -> {
                        ChannelHandlerContext handler =
                                channel.pipeline().context(SslHandler.class);
                        if (PeerCertificate.isOfNode(
                                ((SslHandler) handler.handler()).engine().getSession(),
                                environment.accessControl())) {
                            channel.pipeline().addAfter(handler.name(), null, mover);
                        }
                        WrongPortResponder.addAfterHandshake(channel);
                    });
        } else if (environment.serverCredentials() instanceof InsecureServerCredentials) {
            WrongPortResponder.addTo(channel);
            channel.pipeline().addLast(mover);
        }
    }
}
