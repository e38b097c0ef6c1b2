package io.flaredb.raft.transport;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.raft.scheduler.RaftTimer;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.decoding.BoundedResponseInterceptor;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Holds the connections to each remote store, shared by all groups and created on first use.
 * Thread-safe.
 */
public final class ConnectionPool implements AutoCloseable {

    /**
     * Connections normally close immediately. This limit keeps a hung one from blocking shutdown.
     */
    private static final long CLOSE_TIMEOUT_MILLIS = 1_000;

    /**
     * Few event loops, so that the messages to and from all followers wake one thread instead of
     * one per follower. The loops never block.
     */
    private static final int EVENT_LOOP_THREADS =
            Math.max(1, Runtime.getRuntime().availableProcessors() / 4);

    private final ChannelCredentials credentials;
    private final EventLoopGroup eventLoops =
            new MultiThreadIoEventLoopGroup(
                    EVENT_LOOP_THREADS,
                    new DefaultThreadFactory("raft-client-io", true),
                    NioIoHandler.newFactory());
    private final StoreAddresses addresses;
    private final HostRole role;
    private final Executor callbacks;
    private final Map<Long, StoreConnection> connections = new ConcurrentHashMap<>();
    private final Future<?> sweeper;
    private volatile Set<Long> storesLowOnDiskSpace = Set.of();
    private volatile IntSupplier ownLagMillis = () -> 0;
    private volatile int highestLagMillis;
    private volatile boolean closed;

    /**
     * Creates an empty pool.
     *
     * @param callbacks runs the response callbacks that have no executor of their own
     */
    public ConnectionPool(
            StoreAddresses addresses,
            ChannelCredentials credentials,
            HostRole role,
            Executor callbacks) {
        this.role = role;
        this.credentials = credentials;
        this.addresses = addresses;
        this.callbacks = callbacks;
        this.sweeper = RaftTimer.repeat(this::sweep, TickExecutor.TICK);
    }

    /**
     * Returns the connection to a store at its current address.
     *
     * @throws RemotingException if the address is unknown or this store is stopping
     */
    StoreConnection get(long storeId) throws RemotingException {
        @Nullable HostAndPort address = addresses.of(storeId);
        if (address == null) {
            throw new RemotingException(role.describe(storeId) + " has no known address");
        }
        @Nullable StoreConnection existing = connections.get(storeId);
        if (existing != null && existing.isUsableFor(address)) {
            return existing;
        }
        return replaceConnection(storeId, address);
    }

    /** Returns a stub for fetching snapshots from a store. */
    public RaftGrpc.RaftStub stub(long storeId) throws RemotingException {
        return get(storeId).stub();
    }

    private synchronized StoreConnection replaceConnection(long storeId, HostAndPort address)
            throws RemotingException {
        if (closed) {
            throw new RemotingException("this store is stopping");
        }
        @Nullable StoreConnection existing = connections.get(storeId);
        if (existing != null && existing.isUsableFor(address)) {
            return existing;
        }
        StoreConnection connection =
                new StoreConnection(
                        role.describe(storeId), address, () -> connect(address), callbacks);
        connections.put(storeId, connection);
        if (existing != null) {
            existing.retire();
        }
        return connection;
    }

    private ManagedChannel connect(HostAndPort address) {
        return RpcChannel.to(address, credentials)
                .eventLoopGroup(eventLoops)
                .channelType(NioSocketChannel.class)
                .directExecutor()
                .intercept(RaftServiceName.of(role), new BoundedResponseInterceptor())
                .decompressorRegistry(RpcServer.NO_DECOMPRESSORS)
                .maxInboundMessageSize(RpcServer.MAX_INBOUND_MESSAGE_BYTES)
                .build();
    }

    /** Returns the stores whose latest heartbeat response is recent and reported low disk space. */
    public Set<Long> storesLowOnDiskSpace() {
        return storesLowOnDiskSpace;
    }

    /** Returns for how long heartbeats have reached a store without interruption. */
    public Duration connectedTime(long storeId) {
        StoreConnection connection = connections.get(storeId);
        return Duration.ofNanos(
                connection == null ? 0 : connection.connectedNanos(System.nanoTime()));
    }

    /** Sets the source of the lag that heartbeats report. */
    public void reportLag(IntSupplier millis) {
        ownLagMillis = millis;
    }

    /** Returns the highest lag of this store and those that it sends heartbeats to. */
    int lagMillis() {
        return Math.max(ownLagMillis.getAsInt(), highestLagMillis);
    }

    private void sweep() {
        long now = System.nanoTime();
        int own = ownLagMillis.getAsInt();
        int highest = 0;
        for (StoreConnection connection : connections.values()) {
            int lag = Math.max(own, connection.exchangeLag(ownLagMillis, now));
            connection.expireCalls(
                    now - TimeUnit.MILLISECONDS.toNanos(RaftTiming.graceMillis(lag)));
            highest = Math.max(highest, lag);
        }
        highestLagMillis = highest;
        storesLowOnDiskSpace =
                connections.entrySet().stream()
                        .filter(store -> store.getValue().isLowOnDiskSpace(now))
                        .map(Map.Entry::getKey)
                        .collect(Collectors.toUnmodifiableSet());
    }

    /** Closes all streams and connections. This method is idempotent. */
    @Override
    public void close() {
        List<StoreConnection> open;
        synchronized (this) {
            closed = true;
            open = List.copyOf(connections.values());
            connections.clear();
        }
        sweeper.cancel(false);
        open.forEach(StoreConnection::close);
        awaitEnd(open); // Wait without the lock, so that concurrent callers fail immediately.
        eventLoops.shutdownGracefully(0, CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }

    /**
     * Waits for the channels to terminate. An event loop that has shut down would reject gRPC's
     * final cleanup tasks.
     */
    private static void awaitEnd(List<StoreConnection> closed) {
        long deadlineNanos =
                System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CLOSE_TIMEOUT_MILLIS);
        try {
            for (StoreConnection connection : closed) {
                connection.awaitTermination(deadlineNanos - System.nanoTime());
            }
        } catch (InterruptedException e) { // calls have ended; at most sockets remain open
            Thread.currentThread().interrupt();
        }
    }
}
