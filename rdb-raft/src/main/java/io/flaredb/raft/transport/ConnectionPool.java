package io.flaredb.raft.transport;

import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.StoreAddresses;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.poll.BusyPollSelectStrategy;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A store's connections to the others: one each, made when first needed, whatever the number of
 * groups. Thread-safe.
 */
public final class ConnectionPool implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ConnectionPool.class);
    private static final long SWEEP_MILLIS = 50;

    /** Connections that are told to end do so at once; a stop does not wait for one that hangs. */
    private static final long CLOSE_MILLIS = 1_000;

    /**
     * What is sent to all followers, and their answers, wake one thread instead of one for each.
     * Nothing blocks there.
     */
    private static final int LOOPS = Math.max(1, Runtime.getRuntime().availableProcessors() / 4);

    private final EventLoopGroup loops =
            new MultiThreadIoEventLoopGroup(
                    LOOPS,
                    new DefaultThreadFactory("raft-links", true),
                    BusyPollSelectStrategy.handlers());
    private final StoreAddresses addresses;
    private final Executor callbacks;
    private final Map<Long, StoreConnection> links = new ConcurrentHashMap<>();
    private final ScheduledExecutorService sweeper =
            Executors.newSingleThreadScheduledExecutor(
                    Thread.ofPlatform().daemon().name("raft-timeouts").factory());
    private volatile boolean closed;

    /**
     * @param callbacks runs what the library does with answers that name no thread of their own
     */
    public ConnectionPool(StoreAddresses addresses, Executor callbacks) {
        this.addresses = addresses;
        this.callbacks = callbacks;
        sweeper.scheduleWithFixedDelay(
                this::sweep, SWEEP_MILLIS, SWEEP_MILLIS, TimeUnit.MILLISECONDS);
    }

    /**
     * The link to a store, at the address it has now.
     *
     * @throws RemotingException if it has none, or this store is stopping
     */
    StoreConnection to(long storeId) throws RemotingException {
        @Nullable HostAndPort address = addresses.of(storeId);
        if (address == null) {
            throw new RemotingException(
                    "store " + Long.toUnsignedString(storeId) + " has no known address");
        }
        @Nullable StoreConnection known = links.get(storeId);
        if (known != null && known.isTo(address)) {
            return known;
        }
        return replaced(storeId, address);
    }

    /** A stub to fetch records from a store. */
    public RaftGrpc.RaftStub stub(long storeId) throws RemotingException {
        return to(storeId).stub();
    }

    private synchronized StoreConnection replaced(long storeId, HostAndPort address)
            throws RemotingException {
        if (closed) {
            throw new RemotingException("this store is stopping");
        }
        @Nullable StoreConnection known = links.get(storeId);
        if (known != null && known.isTo(address)) {
            return known;
        }
        StoreConnection link = new StoreConnection(storeId, address, connect(address), callbacks);
        links.put(storeId, link);
        if (known != null) {
            known.retire();
        }
        return link;
    }

    private ManagedChannel connect(HostAndPort address) {
        return RpcChannel.to(address)
                .eventLoopGroup(loops)
                .channelType(NioSocketChannel.class)
                .directExecutor()
                .maxInboundMessageSize(RpcServer.MAX_INBOUND_MESSAGE_BYTES)
                .build();
    }

    private void sweep() {
        long now = System.nanoTime();
        try {
            links.values().forEach(link -> link.sweep(now));
        } catch (RuntimeException | Error e) { // thrown on, it would be the last time
            LOG.error("calls to other stores could not be given up", e);
        }
    }

    /** Ends all streams and connections. Closing again does nothing. */
    @Override
    public void close() {
        List<StoreConnection> open;
        synchronized (this) {
            closed = true;
            open = List.copyOf(links.values());
            links.clear();
        }
        sweeper.shutdownNow();
        open.forEach(StoreConnection::close);
        awaitEnd(open); // without the lock: who wants a link meanwhile is refused at once
        loops.shutdownGracefully(0, CLOSE_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** What gRPC does last for a connection would be rejected by a loop that has ended. */
    private static void awaitEnd(List<StoreConnection> closed) {
        long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(CLOSE_MILLIS);
        try {
            for (StoreConnection link : closed) {
                link.awaitEnd(deadlineNanos - System.nanoTime());
            }
        } catch (InterruptedException e) { // calls have ended; only sockets may be left
            Thread.currentThread().interrupt();
        }
    }
}
