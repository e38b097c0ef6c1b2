package io.flaredb.rpc.connection;

import io.flaredb.net.connect.ConnectionRejection;
import io.flaredb.net.connect.UserAgents;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.memory.AnonymousTrafficLimiter;
import io.flaredb.rpc.memory.FairMemoryPool;
import io.flaredb.rpc.memory.FairMemoryPool.Reservation;
import io.grpc.Attributes;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerTransportFilter;
import io.grpc.Status;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelFactory;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.channel.MaxMessagesRecvByteBufAllocator;
import io.grpc.netty.shaded.io.netty.channel.ServerChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerSocketChannel;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces the {@link ConnectionLimits} of one server, for all its ports together.
 *
 * <p>Clients and stores connect to the same port, so a new connection is <em>pending</em> until its
 * first call shows which of the two opened it.
 *
 * <ul>
 *   <li>A store's connection is always admitted. With TLS, a store has a node certificate. Without
 *       TLS, it identifies itself by its user agent.
 *   <li>With TLS, a connection stays pending until a call has been authenticated. Until then, it
 *       has an {@link AnonymousTrafficLimiter}. The number of such connections depends on the heap.
 *   <li>If all client slots are taken, a client takes the slot of a user that has more. Otherwise
 *       its call fails with RESOURCE_EXHAUSTED and its connection is closed. Health checks are
 *       still served.
 *   <li>If all slots are taken, a new connection replaces the oldest pending one. If there is none,
 *       the new connection is closed before the next one is accepted.
 *   <li>A connection that stays pending is closed after a {@link SilenceTimeout}, except on a
 *       secondary port. It also bounds the TLS and HTTP/2 handshakes.
 * </ul>
 *
 * <p>Thread-safe.
 */
public final class ConnectionLimiter {
    /** The time in which a new connection can make its first call without being replaced. */
    public static final Duration MIN_PENDING_TIME = Duration.ofMillis(250);

    /** Replaced connections close asynchronously, so this many may exceed the total limit. */
    private static final int MAX_CLOSING = 4;

    /**
     * A pass of a busy event loop can take a second. With few accepts in each, connections would
     * time out in the kernel's queue. With many, their handshakes would delay the open connections.
     */
    private static final int MAX_ACCEPTS_PER_PASS = 64;

    private static final int ACCEPTS_NEAR_LIMIT = 16;

    /** The memory of a TLS connection with partly received input. */
    private static final int CONNECTION_BYTES = 32 << 10;

    private static final Logger LOG = LoggerFactory.getLogger(ConnectionLimiter.class);
    private static final Attributes.Key<Connection> CONNECTION =
            Attributes.Key.create("connection");

    private enum State {
        PENDING,
        CLIENT,
        STORE,
        CLOSING
    }

    private record Endpoints(@Nullable SocketAddress local, @Nullable SocketAddress remote) {}

    private final ConnectionLimits limits;
    private final long maxPending;
    private final FairMemoryPool clientSlots; // each slot has the size 1

    private final Duration firstCallTimeout;
    private final LongSupplier nanoClock;
    private final boolean authenticates;
    private final LogRateLimiter warnings = new LogRateLimiter();
    private final AtomicLong rejected = new AtomicLong();

    // Guarded by this.
    private final Map<Endpoints, Connection> byEndpoints = new HashMap<>();
    private final SequencedSet<Connection> pending = new LinkedHashSet<>(); // oldest first
    private final int[] counts = new int[State.values().length];

    /**
     * Creates a limiter.
     *
     * @param anonymousBytes the memory for connections that have not authenticated
     * @param firstCallTimeout how long a connection may stay pending
     * @param authenticates whether the server authenticates its callers
     */
    public ConnectionLimiter(
            ConnectionLimits limits,
            long anonymousBytes,
            Duration firstCallTimeout,
            LongSupplier nanoClock,
            boolean authenticates) {
        this.authenticates = authenticates;
        this.limits = limits;
        this.clientSlots = new FairMemoryPool(limits.clients(), nanoClock);
        this.maxPending = authenticates ? anonymousBytes / CONNECTION_BYTES : Long.MAX_VALUE;
        this.firstCallTimeout = firstCallTimeout;
        this.nanoClock = nanoClock;
    }

    /**
     * Returns the factory for the listening socket of a port. The port also needs {@link #lookup}
     * and {@link #admission}.
     *
     * @param onAccepted receives each accepted connection before any of its input is read
     * @param needsFirstCall whether a connection that stays pending is closed after the timeout
     */
    public ChannelFactory<ServerChannel> listenChannels(
            Consumer<Channel> onAccepted, boolean needsFirstCall) {
        return () -> new ListenChannel(onAccepted, needsFirstCall);
    }

    public ServerTransportFilter lookup() {
        return new ConnectionLookup();
    }

    /** Returns the interceptor that must run directly after authentication. */
    public ServerInterceptor admission() {
        return new CallAdmission();
    }

    /**
     * Returns the channel of a transport that has passed {@link #lookup}, or null if it is closed.
     */
    public static @Nullable Channel channelOf(Attributes transport) {
        Connection connection = transport.get(CONNECTION);
        return connection == null ? null : connection.channel;
    }

    /** Publishes the numbers of open and rejected connections, tagged with the server's address. */
    public void registerMetrics(MeterRegistry registry, String address) {
        for (State state : List.of(State.PENDING, State.CLIENT, State.STORE)) {
            Gauge.builder("flaredb.connections", this, limiter -> limiter.count(state))
                    .description("Open gRPC connections")
                    .tags("address", address, "kind", state.name().toLowerCase(Locale.ROOT))
                    .register(registry);
        }
        FunctionCounter.builder("flaredb.connections.rejected", rejected, AtomicLong::get)
                .description("gRPC connections that were rejected because of a limit")
                .tag("address", address)
                .register(registry);
    }

    private synchronized int count(State state) {
        return counts[state.ordinal()];
    }

    private synchronized boolean isNearLimit() {
        return pending.size() >= maxPending / 2 || byEndpoints.size() >= limits.clients();
    }

    private synchronized boolean tryAccept(Channel channel, boolean needsFirstCall) {
        int open = count(State.PENDING) + count(State.CLIENT) + count(State.STORE);
        if ((open >= limits.total() || pending.size() >= maxPending) && !tryEvictOldestPending()) {
            return false;
        }
        Connection connection = new Connection(channel, needsFirstCall);
        counts[State.PENDING.ordinal()]++;
        pending.add(connection);
        byEndpoints.put(connection.endpoints, connection);
        if (authenticates) {
            channel.pipeline()
                    .addFirst(new AnonymousTrafficLimiter(connection::isAdmitted, nanoClock));
        }
        channel.pipeline().addFirst(connection);
        channel.closeFuture().addListener(_ -> remove(connection));
        return true;
    }

    private synchronized boolean tryEvictOldestPending() {
        if (pending.isEmpty() || count(State.CLOSING) >= MAX_CLOSING) {
            return false;
        }
        Connection oldest = pending.getFirst();
        if (nanoClock.getAsLong() - oldest.acceptedNanos < MIN_PENDING_TIME.toNanos()
                || !closeIfPending(oldest)) {
            return false;
        }
        onRejected(oldest.endpoints.remote());
        return true;
    }

    private synchronized boolean closeIfPending(Connection connection) {
        ChannelHandlerContext context = connection.context;
        if (context == null || !pending.contains(connection)) {
            return false;
        }
        leavePending(connection, State.CLOSING);
        // This bypasses gRPC's handler, which would wait for the other side to acknowledge.
        context.executor().execute(context::close);
        return true;
    }

    /** Admits a pending connection as a client's or a store's, and returns whether it may call. */
    private synchronized boolean tryAdmit(Connection connection, boolean isStore) {
        if (pending.contains(connection) && (isStore || tryReserveSlot(connection))) {
            leavePending(connection, isStore ? State.STORE : State.CLIENT);
        }
        return connection.isAdmitted();
    }

    private boolean tryReserveSlot(Connection connection) {
        ChannelHandlerContext context = Objects.requireNonNull(connection.context);
        connection.slot = reserveSlot(CallerIdentity.current(), connection, context::close);
        return connection.slot != null;
    }

    private synchronized @Nullable Reservation reserveSlot(
            CallerIdentity caller, Connection connection, Runnable onEvicted) {
        // Clients leave half of the reserve free even if stores use more than the other half.
        // Otherwise they could take the slots of a store that restarts.
        long maxSlots =
                Math.min(
                        limits.clients(),
                        limits.total() - limits.reserved() / 2 - count(State.STORE));
        Reservation slot =
                clientSlots.newReservation(
                        caller,
                        connection.channel,
                        () -> {
                            onRejected(connection.endpoints.remote());
                            onEvicted.run();
                        });
        return maxSlots > 0 && slot.tryResize(1, maxSlots) ? slot : null;
    }

    /** See {@code RpcServer.tryAcquireClientSlot}. */
    public synchronized @Nullable Runnable tryAcquireClientSlot(
            CallerIdentity caller, Attributes transport, Runnable onEvicted) {
        Connection connection = transport.get(CONNECTION);
        Reservation slot = connection == null ? null : reserveSlot(caller, connection, onEvicted);
        if (slot == null) {
            return null;
        }
        counts[State.CLIENT.ordinal()]++;
        return () -> releaseClientSlot(slot);
    }

    private synchronized void releaseClientSlot(Reservation slot) {
        slot.close();
        counts[State.CLIENT.ordinal()]--;
    }

    private synchronized void leavePending(Connection connection, State next) {
        pending.remove(connection);
        counts[State.PENDING.ordinal()]--;
        counts[next.ordinal()]++;
        connection.state = next;
    }

    private synchronized void remove(Connection connection) {
        pending.remove(connection);
        byEndpoints.remove(connection.endpoints, connection);
        counts[connection.state.ordinal()]--;
        if (connection.slot != null) {
            connection.slot.close();
        }
    }

    private synchronized @Nullable Connection find(Endpoints endpoints) {
        return byEndpoints.get(endpoints);
    }

    private void onRejected(@Nullable SocketAddress remote) {
        long total = rejected.incrementAndGet();
        if (warnings.isDue()) {
            LOG.warn(
                    "too many connections: rejected a connection from {} ({} rejected since the start)."
                            + " Open connections: {} of clients (limit {}), {} of stores, {} that have made no call."
                            + " Close unused clients, or raise ulimit -n and --max-connections",
                    remote,
                    total,
                    count(State.CLIENT),
                    limits.clients(),
                    count(State.STORE),
                    count(State.PENDING));
        }
    }

    /** An accepted connection. It is the first handler in its channel's pipeline. */
    private final class Connection extends ChannelInboundHandlerAdapter {
        private final Channel channel;
        private final Endpoints endpoints;
        private final boolean needsFirstCall;
        private final long acceptedNanos = nanoClock.getAsLong();
        private @Nullable Reservation slot; // guarded by the limiter's lock
        private volatile State state = State.PENDING; // written under the limiter's lock
        private volatile @Nullable ChannelHandlerContext context; // null until it has an event loop

        Connection(Channel channel, boolean needsFirstCall) {
            this.needsFirstCall = needsFirstCall;
            this.channel = channel;
            this.endpoints = new Endpoints(channel.localAddress(), channel.remoteAddress());
        }

        boolean isAdmitted() {
            return state == State.CLIENT || state == State.STORE;
        }

        @Override
        public void handlerAdded(ChannelHandlerContext added) {
            context = added;
            if (needsFirstCall) {
                SilenceTimeout.start(channel, firstCallTimeout, () -> closeIfPending(this));
            }
        }
    }

    /** Counts or closes each socket before it accepts the next, so a burst cannot overshoot. */
    private final class ListenChannel extends NioServerSocketChannel {
        private final Consumer<Channel> onAccepted;
        private final boolean needsFirstCall;
        private int acceptsNearLimit;

        ListenChannel(Consumer<Channel> onAccepted, boolean needsFirstCall) {
            this.needsFirstCall = needsFirstCall;
            this.onAccepted = onAccepted;
            config().<MaxMessagesRecvByteBufAllocator>getRecvByteBufAllocator()
                    .maxMessagesPerRead(MAX_ACCEPTS_PER_PASS);
        }

        @Override
        protected int doReadMessages(List<Object> accepted) throws Exception {
            if (isNearLimit() && ++acceptsNearLimit % ACCEPTS_NEAR_LIMIT == 0) {
                return 0; // ends the pass, so that the others wait instead of being rejected
            }
            int count = super.doReadMessages(accepted); // accepts at most one socket
            if (count > 0 && !tryAccept((Channel) accepted.getLast(), needsFirstCall)) {
                Channel excess = (Channel) accepted.removeLast();
                onRejected(excess.remoteAddress());
                excess.unsafe().closeForcibly();
            } else if (count > 0) {
                onAccepted.accept((Channel) accepted.getLast());
            }
            return count;
        }
    }

    /** Attaches a connection to its gRPC transport, through which its calls find it. */
    private final class ConnectionLookup extends ServerTransportFilter {
        @Override
        public Attributes transportReady(Attributes transport) {
            Connection connection =
                    find(
                            new Endpoints(
                                    transport.get(Grpc.TRANSPORT_ATTR_LOCAL_ADDR),
                                    transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR)));
            return connection == null // already closed
                    ? transport
                    : transport.toBuilder().set(CONNECTION, connection).build();
        }
    }

    private final class CallAdmission implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            Connection connection = call.getAttributes().get(CONNECTION);
            if (connection == null
                    || connection.isAdmitted()
                    || !isIdentified() // the method is public
                    || tryAdmit(connection, isFromStore(headers))
                    || HealthGrpc.SERVICE_NAME.equals(
                            call.getMethodDescriptor().getServiceName())) {
                return next.startCall(call, headers);
            }
            if (connection.state != State.CLOSING) {
                onRejected(connection.endpoints.remote());
            }
            call.close(
                    Status.RESOURCE_EXHAUSTED.withDescription(
                            ("too many connections: the server has %d client connections and the"
                                            + " maximum is %d; close unused clients or raise"
                                            + " --max-connections")
                                    .formatted(count(State.CLIENT), limits.clients())),
                    ConnectionRejection.trailers());
            connection.channel.close(); // graceful, so the client receives the status
            return new ServerCall.Listener<>() {};
        }

        private boolean isIdentified() {
            return !authenticates
                    || CallerIdentity.current().kind() != CallerIdentity.Kind.ANONYMOUS;
        }

        private boolean isFromStore(Metadata headers) {
            if (authenticates) {
                CallerIdentity caller = CallerIdentity.current();
                return caller.kind() == CallerIdentity.Kind.NODE || caller.forwarded();
            }
            return UserAgents.of(headers).startsWith(UserAgents.STORE);
        }
    }
}
