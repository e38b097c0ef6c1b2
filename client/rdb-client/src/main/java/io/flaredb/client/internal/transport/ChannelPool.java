package io.flaredb.client.internal.transport;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.HostResolver;
import io.flaredb.net.connect.IdleRaceInterceptor;
import io.flaredb.net.connect.PeerMarker;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.tls.PeerTrustMonitor;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.proto.tunnel.CheckRouteResponse;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Maintains one connection per server. The client has its own event loops so that it can batch
 * requests on the thread that sends them. Thread-safe.
 */
public final class ChannelPool implements AutoCloseable {
    /**
     * A store's response is at most about 4 MiB. The placement driver's can be larger: it contains
     * up to 1,000 regions, each with two keys of up to 4 KiB.
     */
    private static final int MAX_MESSAGE_BYTES = 32 * 1024 * 1024;

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);

    /** Limits the wait for a host that drops packets, so that the next call can connect again. */
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    /** The idle time before a keepalive ping. This is the minimum that gRPC allows. */
    private static final long KEEPALIVE_SECONDS = 10;

    private static final long KEEPALIVE_TIMEOUT_SECONDS = 5;

    /**
     * Connections that have been idle for this long are closed when a new one is opened. Otherwise
     * they would accumulate if stores change their address on every restart.
     */
    private static final Duration IDLE_TIMEOUT = Duration.ofMinutes(10);

    /**
     * How long a connection with a replaced identity or route stays open for the requests in its
     * queues.
     */
    private static final Duration DRAIN_TIME = Duration.ofSeconds(5);

    /** A connection that has received data this recently is drained when its route changes. */
    private static final Duration RECENT_DATA = Duration.ofMillis(250);

    /** Each attempt to reach a dead server through a tunnel costs the relay a handshake. */
    private static final Duration TUNNEL_RETRY_INTERVAL = Duration.ofMillis(500);

    /** Keeps the requests on the batch stream below their default per-attempt timeout. */
    private static final Duration MEDIUM_TARGET_DELAY = Duration.ofMillis(250);

    private static final Duration LARGE_TARGET_DELAY = Duration.ofMillis(500);

    /** Pipelines two requests of the maximum size. */
    private static final long MAX_WINDOW_BYTES = 18L << 20;

    static final int LOOPS = Math.min(4, Runtime.getRuntime().availableProcessors());

    private final MonitoredLoops loops;
    private final boolean ownsLoops;

    /** With the group's own counter, the same pool of every client could get the same loop. */
    private final AtomicInteger loopCounter =
            new AtomicInteger(ThreadLocalRandom.current().nextInt());

    private final ConcurrentMap<HostAndPort, Connection> connections = new ConcurrentHashMap<>();
    private final Set<Connection> draining = ConcurrentHashMap.newKeySet();
    private final ClientIdentity identity;
    private final Duration idleTimeout;
    private volatile @Nullable RelaySelector routes; // null if all connections are direct
    private volatile boolean isForHeartbeats;
    private volatile boolean closed;

    private record Connection(
            @Nullable HostAndPort relay,
            ManagedChannel channel,
            RequestBatcher batcher,
            LivenessProbe liveness,
            CongestionWindow mediumRequests,
            CongestionWindow largeRequests,
            ChannelActivityInterceptor activity,
            ConnectProgress progress,
            IdentityInterceptor identity,
            @Nullable RouteMonitor monitor,
            AtomicLong lastRetryNanos) {
        boolean isUsable() {
            return !activity.isBroken() && identity.isCurrent();
        }

        boolean isConnected() {
            return channel.getState(false) == ConnectivityState.READY;
        }

        boolean isSlow() {
            return isConnected() && liveness.isSlow();
        }

        void resetBackoff() {
            long now = System.nanoTime();
            long last = lastRetryNanos.get();
            if (relay == null
                    || (now - last >= TUNNEL_RETRY_INTERVAL.toNanos()
                            && lastRetryNanos.compareAndSet(last, now))) {
                channel.resetConnectBackoff();
            }
        }

        /** Shuts down gracefully; in-flight calls continue. */
        void retire() {
            batcher.retire();
            channel.shutdown();
        }
    }

    /** Creates a pool that owns its event loops. */
    ChannelPool(ClientIdentity identity, Duration idleTimeout, int loopCount) {
        this.identity = identity;
        this.idleTimeout = idleTimeout;
        this.loops = new MonitoredLoops(loopCount);
        this.ownsLoops = true;
    }

    /** Creates a pool on event loops that must run until it is closed. */
    ChannelPool(ClientIdentity identity, MonitoredLoops loops) {
        this.identity = identity;
        this.idleTimeout = IDLE_TIMEOUT;
        this.loops = loops;
        this.ownsLoops = false;
    }

    /**
     * Creates a pool for a store's calls to the PD. On both sides, it shares no event loop with
     * clients.
     */
    public static ChannelPool forHeartbeats(ClientIdentity identity) {
        ChannelPool pool = new ChannelPool(identity, IDLE_TIMEOUT, 1);
        pool.isForHeartbeats = true;
        return pool;
    }

    /** Returns the channel to a server. It connects on first use. */
    public ManagedChannel channel(HostAndPort address) {
        return connection(address).channel();
    }

    /** Returns the client's token and certificate. A stream must be reopened when they change. */
    public ClientIdentity.Snapshot identity() {
        return identity.current();
    }

    /** Returns whether the connections use TLS, without which a store denies no key. */
    public boolean hasTls() {
        return identity.hasTls();
    }

    /** Returns the batcher for small requests to a store. */
    public RequestBatcher batcher(HostAndPort address) {
        return connection(address).batcher();
    }

    /** Returns the window for requests of this size to a store. */
    public CongestionWindow window(HostAndPort address, int requestBytes) {
        Connection connection = connection(address);
        return requestBytes < CongestionWindow.LARGE_BYTES
                ? connection.mediumRequests()
                : connection.largeRequests();
    }

    private Connection connection(HostAndPort address) {
        loops.recordUse();
        Connection connection = connections.get(address);
        if (connection == null || !connection.isUsable()) {
            connections.forEach(this::retireIfIdle);
            // Outside the map's lock, because a shutdown can run the callbacks of other calls.
            if (connection != null && connections.remove(address, connection)) {
                retireUnusable(connection);
            }
            connection = connections.computeIfAbsent(address, this::open);
        }
        if (closed) { // close() may have missed this connection
            connection.channel().shutdownNow();
        }
        return connection;
    }

    private void retireIfIdle(HostAndPort address, Connection connection) {
        if (!connection.activity().hasSentWithin(idleTimeout.toNanos())
                && connections.remove(address, connection)) {
            connection.retire();
        }
    }

    private void retireUnusable(Connection connection) {
        if (connection.activity().isBroken()) {
            connection.retire();
        } else {
            retireAfterDraining(connection, () -> {});
        }
    }

    /** An immediate shutdown would fail the queued requests as if the server were unavailable. */
    @SuppressWarnings("FutureReturnValueIgnored") // close() shuts down the draining connections
    private void retireAfterDraining(Connection connection, Runnable onRetired) {
        draining.add(connection);
        try {
            nextLoop()
                    .schedule(
                            () -> {
                                connection.retire();
                                onRetired.run();
                                draining.remove(connection);
                            },
                            DRAIN_TIME.toNanos(),
                            TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException poolClosed) {
            connection.retire();
        }
    }

    private EventLoop nextLoop() {
        return loops.get(loopCounter.getAndIncrement());
    }

    private Connection open(HostAndPort address) {
        RelaySelector selector = routes;
        HostAndPort relay = selector == null ? null : selector.relayOf(address);
        return open(address, nextLoop(), relay, null, selector);
    }

    /**
     * Creates a connection that is not in the pool.
     *
     * @param relay null for the direct route
     * @param relayChannel see {@link #newTunnel}
     * @param selector learns how the connection fares, unless it is null
     */
    private Connection open(
            HostAndPort address,
            EventLoop loop,
            @Nullable HostAndPort relay,
            io.grpc.@Nullable Channel relayChannel,
            @Nullable RelaySelector selector) {
        ChannelActivityInterceptor activity = new ChannelActivityInterceptor();
        HostResolver resolver = new HostResolver(address.host(), address.port());
        ConnectProgress progress = new ConnectProgress(resolver);
        IdentityInterceptor authentication = new IdentityInterceptor(identity);
        NettyChannelBuilder builder =
                relay == null
                        ? NettyChannelBuilder.forTarget(address.dnsTarget(), identity.credentials())
                        : NettyChannelBuilder.forAddress(
                                address.unresolved(), identity.credentials());
        builder.intercept(new IdleRaceInterceptor());
        if (isForHeartbeats) {
            PeerMarker.addTo(builder);
        }
        if (relay == null) {
            resolver.install(builder);
        }
        TlsFiles tls = TlsFiles.sourceOf(identity.credentials());
        builder.eventLoopGroup(loop)
                .userAgent(identity.userAgent())
                .channelFactory(() -> {
                    Channel socket =
                            relay == null
                                    ? new NioSocketChannel()
                                    : newTunnel(address, loop, relay, relayChannel);
                    if (tls != null) {
                        PeerTrustMonitor.install(socket, tls);
                    }
                    socket.pipeline()
                            .addFirst(activity.newSocketObserver(), progress.newSocketObserver());
                    return socket;
                });
        ManagedChannel channel = configure(builder).intercept(authentication, activity).build();
        LivenessProbe liveness = new LivenessProbe(channel, activity);
        RouteMonitor monitor = null;
        if (selector != null) {
            monitor = new RouteMonitor(selector, address, channel, relay == null);
            monitor.observe();
        }
        return new Connection(
                relay,
                channel,
                new RequestBatcher(loop, channel, liveness, authentication::checkDenial),
                liveness,
                new CongestionWindow(MEDIUM_TARGET_DELAY, MAX_WINDOW_BYTES, System::nanoTime),
                new CongestionWindow(LARGE_TARGET_DELAY, MAX_WINDOW_BYTES, System::nanoTime),
                activity,
                progress,
                authentication,
                monitor,
                new AtomicLong(System.nanoTime()));
    }

    /**
     * Creates the socket for one attempt to connect through a relay.
     *
     * @param relayChannel if null, the tunnel gets its own connection to the relay. It then does
     *     not wait behind the data of another tunnel, and reconnecting replaces both connections.
     */
    private Channel newTunnel(
            HostAndPort address,
            EventLoop loop,
            HostAndPort relay,
            io.grpc.@Nullable Channel relayChannel) {
        if (relayChannel != null) {
            return new TunnelSocket(address, relay, relayChannel, () -> {});
        }
        ManagedChannel own = open(relay, loop, null, null, null).channel();
        return new TunnelSocket(address, relay, own, own::shutdownNow);
    }

    private static NettyChannelBuilder configure(NettyChannelBuilder builder) {
        return builder.proxyDetector(target -> null) // ignore the JVM's HTTPS proxy
                .directExecutor() // response handlers do not block
                .maxInboundMessageSize(MAX_MESSAGE_BYTES)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                // Detects a connection that the host accepted but whose handshake never completes.
                .keepAliveWithoutCalls(true);
    }

    void routeWith(RelaySelector selector) {
        routes = selector;
    }

    /** Calls CheckRoute on a temporary connection. */
    CompletableFuture<CheckRouteResponse> probe(
            HostAndPort address,
            @Nullable HostAndPort relay,
            io.grpc.@Nullable Channel relayChannel) {
        Connection connection = open(address, nextLoop(), relay, relayChannel, null);
        draining.add(connection);
        if (closed) {
            connection.channel().shutdownNow();
        }
        return RelaySelector.checkRoute(connection.channel(), address)
                .whenComplete((response, error) -> {
                    connection.channel().shutdownNow();
                    draining.remove(connection);
                });
    }

    /** Returns the established direct channel to a server, or null if there is none. */
    @Nullable ManagedChannel directChannel(HostAndPort address) {
        Connection connection = connections.get(address);
        return connection != null
                        && connection.relay() == null
                        && connection.isUsable()
                        && connection.isConnected()
                ? connection.channel()
                : null;
    }

    /** Returns whether an established connection has received data since a time. */
    boolean hasReadSince(HostAndPort address, long nanoTime) {
        Connection connection = connections.get(address);
        return connection != null
                && connection.isConnected()
                && connection.activity().nanosSinceRead() < System.nanoTime() - nanoTime;
    }

    boolean isInUse(HostAndPort address) {
        Connection connection = connections.get(address);
        return connection != null
                && (connection.activity().hasSentWithin(idleTimeout.toNanos())
                        || connection.activity().hasReceivedWithin(idleTimeout.toNanos()));
    }

    /**
     * Removes a connection that has another route. If that route has failed, its calls fail
     * immediately, so that they are retried on the new one.
     */
    void onRouteChanged(HostAndPort address, @Nullable HostAndPort relay) {
        // Unlike get(), this waits for a connection that is being opened on the previous route.
        Connection old = connections.compute(address, (key, existing) -> existing);
        if (old == null
                || Objects.equals(old.relay(), relay)
                || !connections.remove(address, old)) {
            return;
        }
        if (relay == null
                || (old.isConnected() && old.activity().nanosSinceRead() < RECENT_DATA.toNanos())) {
            retireAfterDraining(old, old.activity()::cancelStreams);
        } else {
            old.channel().shutdownNow();
        }
    }

    /**
     * Looks for a working route to a server, for a caller that does not retry by itself.
     *
     * @return a future that reports, within five seconds, whether the server is now relayed
     */
    public CompletableFuture<Boolean> searchRoute(HostAndPort address) {
        RelaySelector selector = routes;
        return selector == null
                ? CompletableFuture.completedFuture(false)
                : selector.search(address);
    }

    /**
     * Reports a response that may have come from another server than the intended one, as behind a
     * forwarded port. The client then looks for a relay if that is so.
     */
    public void verifyRoute(HostAndPort address) {
        RouteMonitor monitor = connection(address).monitor();
        if (monitor != null) {
            monitor.verify();
        }
    }

    private void suspectRoute(HostAndPort address) {
        RelaySelector selector = routes;
        if (selector != null) {
            selector.suspect(address);
        }
    }

    /**
     * Adds the state of the connection to the failure of a request that could not be sent. A failed
     * handshake becomes retryable while a relay may still lead to the right server.
     */
    public CallFailedException explain(HostAndPort address, CallFailedException failed) {
        RelaySelector selector = routes;
        if (selector != null && failed.isHandshakeFailure()) {
            selector.search(address);
            if (selector.isUndecided(address)) {
                return new CallFailedException(Status.UNAVAILABLE, false, failed.describe());
            }
        }
        Connection connection = connections.get(address);
        if (connection != null
                && !failed.maybeSent()
                && ErrorClassifier.isDenial(failed.status())) {
            connection.channel().resetConnectBackoff(); // gRPC would repeat the denial of a relay
        }
        return connection == null ? failed : failed.explainedBy(connection.progress());
    }

    /**
     * Explains why a request to a server timed out without a connection.
     *
     * @return a phrase that follows the server's name
     */
    public String describeUnsent(HostAndPort address) {
        Connection connection = connections.get(address);
        return connection == null
                ? ConnectProgress.CLIENT_WAS_LATE
                : connection.progress().describeTimeout();
    }

    /** Returns whether the connection to a server is established. */
    public boolean isConnected(HostAndPort address) {
        Connection connection = connections.get(address);
        return connection != null && connection.isConnected();
    }

    /** Returns whether a message was received from a server within this period. */
    public boolean hasReceivedWithin(HostAndPort address, long withinNanos) {
        return connection(address).activity().hasReceivedWithin(withinNanos);
    }

    /** Returns the time since part of a large response arrived from a server. */
    public long nanosSinceBulkRead(HostAndPort address) {
        return connection(address).activity().nanosSinceBulkRead();
    }

    /** Returns the probe of the present connection to a server. */
    public LivenessProbe liveness(HostAndPort address) {
        return connection(address).liveness();
    }

    /**
     * Lets the next call connect immediately, or soon if it needs a tunnel. gRPC's own reconnect
     * backoff of up to two minutes is unnecessary, because the retry loop already backs off.
     */
    public void retryConnecting(HostAndPort address) {
        connection(address).resetBackoff();
        if (!isConnected(address)) {
            suspectRoute(address);
        }
    }

    /**
     * Uses a new connection for future calls; in-flight calls keep the old one. If the server is
     * paused, the handshake does not complete and new calls remain definitely unsent. If the server
     * is healthy, this replaces a half-open connection.
     */
    public void reconnect(HostAndPort address) {
        suspectRoute(address);
        Connection connection = connection(address);
        if (connection.isConnected()) {
            connection.channel().enterIdle();
            connection.liveness().onReconnect();
        } else {
            connection.resetBackoff();
        }
    }

    /**
     * Like {@link #reconnect}, but usually does nothing if the timeout may be due to this client's
     * own {@linkplain MonitoredLoops lag}.
     *
     * @param silenceNanos a connection that has received data within this time is kept
     * @return whether the caller should treat the server as unresponsive
     */
    public boolean reconnectAfterTimeout(HostAndPort address, long silenceNanos) {
        if (loops.isLagging() && !loops.tryAcquireRecovery()) {
            return loops.isBorrowed(); // a busy store must still notice a failover
        }
        if (!hasReadSince(address, System.nanoTime() - silenceNanos)
                && !connection(address).isSlow()) {
            reconnect(address);
        }
        return true;
    }

    /** Returns whether this client's own event loops are late. */
    public boolean isLagging() {
        return loops.isLagging();
    }

    /** Returns whether a server responds, but has recently been slow. */
    public boolean hasSlowServer() {
        return connections.values().stream().anyMatch(Connection::isSlow);
    }

    MonitoredLoops loops() {
        return loops;
    }

    public boolean isClosed() {
        return closed;
    }

    /** Fails all calls with UNAVAILABLE. Idempotent. */
    @Override
    public void close() {
        closed = true;
        connections.values().forEach(connection -> connection.channel().shutdownNow());
        draining.forEach(connection -> connection.channel().shutdownNow());
        // An event loop cannot wait for itself, and may serve other clients.
        Deadline deadline = Deadline.after(loops.inEventLoop() ? Duration.ZERO : CLOSE_TIMEOUT);
        try {
            for (Connection connection : connections.values()) {
                connection
                        .channel()
                        .awaitTermination(deadline.remainingNanos(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) { // the calls have failed; only sockets may remain open
            Thread.currentThread().interrupt();
        }
        if (ownsLoops) {
            loops.stop();
        }
    }
}
