package io.flaredb.client.transport;

import com.google.common.net.HostAndPort;
import io.flaredb.client.retry.Deadline;
import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One connection for each process the client talks to, and the event loops they live on. The loops
 * are the client's own, so that requests to a store can be gathered on the thread that sends them.
 * Thread-safe.
 */
public final class ChannelPool implements AutoCloseable {
    /**
     * A store's answer is less than 4 MiB, or one value of 4 MiB. The placement driver's can be
     * larger: it tells of 1,000 regions at a time, each with two keys of up to 4 KiB.
     */
    private static final int MAX_MESSAGE_BYTES = 32 * 1024 * 1024;

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(5);

    /** A host that does not say no: after that the next call may try anew. */
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    /** A connection on which nothing comes is tested after so long; gRPC's least value. */
    private static final long KEEPALIVE_SECONDS = 10;

    private static final long KEEPALIVE_TIMEOUT_SECONDS = 5;

    /**
     * A connection that nothing was sent on for so long is closed when another one is made: stores
     * that get a new address with each start would else add up.
     */
    private static final Duration UNUSED = Duration.ofMinutes(10);

    private static final int LOOPS = Math.min(4, Runtime.getRuntime().availableProcessors());

    @SuppressWarnings("deprecation") // its successor is absent from gRPC before 1.82
    private final EventLoopGroup loops =
            new NioEventLoopGroup(LOOPS, new DefaultThreadFactory("flaredb-client-io", true));

    private final ConcurrentMap<HostAndPort, Connection> connections = new ConcurrentHashMap<>();
    private final ChannelCredentials credentials;
    private final Duration unused;
    private volatile boolean closed;

    private record Connection(
            ManagedChannel channel,
            RequestBatcher commands,
            LargeRequestLimiter large,
            ChannelActivityInterceptor calling) {
        /** Calls that are under way after all go on. */
        void retire() {
            commands.retire();
            channel.shutdown();
        }
    }

    public ChannelPool(ChannelCredentials credentials) {
        this(credentials, UNUSED);
    }

    /** With less patience, for tests. */
    ChannelPool(ChannelCredentials credentials, Duration unused) {
        this.credentials = credentials;
        this.unused = unused;
    }

    /** The channel to a process; connects when it is first used. */
    public ManagedChannel to(HostAndPort address) {
        return connection(address).channel();
    }

    /** The way to a store for requests that share a stream. */
    public RequestBatcher commands(HostAndPort address) {
        return connection(address).commands();
    }

    /** What bounds the large requests to a store. */
    public LargeRequestLimiter largeRequests(HostAndPort address) {
        return connection(address).large();
    }

    private Connection connection(HostAndPort address) {
        Connection connection = connections.get(address);
        if (connection == null || connection.calling().isBroken()) {
            connections.forEach(this::retireIfUnused);
            connection = connections.compute(address, this::replaced);
        }
        if (closed) { // or closing has missed this one
            connection.channel().shutdownNow();
        }
        return connection;
    }

    private void retireIfUnused(HostAndPort address, Connection connection) {
        if (!connection.calling().hasAsked(unused.toNanos())
                && connections.remove(address, connection)) {
            connection.retire();
        }
    }

    private Connection replaced(HostAndPort address, @Nullable Connection before) {
        if (before == null) {
            return open(address);
        }
        if (!before.calling().isBroken()) {
            return before; // someone else was faster
        }
        before.retire();
        return open(address);
    }

    private Connection open(HostAndPort address) {
        EventLoop loop = loops.next();
        ChannelActivityInterceptor calling = new ChannelActivityInterceptor();
        ManagedChannel channel = channel(address, loop, calling);
        return new Connection(
                channel, new RequestBatcher(loop, channel), new LargeRequestLimiter(), calling);
    }

    private ManagedChannel channel(
            HostAndPort address, EventLoop loop, ChannelActivityInterceptor calling) {
        return NettyChannelBuilder.forTarget(Addresses.target(address), credentials)
                .eventLoopGroup(loop)
                .channelType(NioSocketChannel.class)
                .proxyDetector(target -> null) // else Java's HTTPS proxy, if it has one
                .directExecutor() // answers are handled without blocking
                .intercept(calling)
                .maxInboundMessageSize(MAX_MESSAGE_BYTES)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEPALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                // Else one that was accepted by a host and never greeted would be waited for for
                // ever.
                .keepAliveWithoutCalls(true)
                .build();
    }

    /** Whether anything has come from a process within that time. */
    public boolean hasAnswered(HostAndPort address, long withinNanos) {
        return connection(address).calling().hasAnswered(withinNanos);
    }

    /**
     * Lets the next call try to connect at once: gRPC would wait up to two minutes between
     * attempts, while the retry loop has its own pauses.
     */
    public void retryConnecting(HostAndPort address) {
        to(address).resetConnectBackoff();
    }

    /**
     * Makes a new connection for further calls; those under way stay with the old one. A process
     * that was stopped takes none, so that calls wait here, surely unsent; and a connection may be
     * dead without knowing while the process is well.
     */
    public void reconnect(HostAndPort address) {
        ManagedChannel channel = to(address);
        if (channel.getState(false) == ConnectivityState.READY) {
            channel.enterIdle();
        } else {
            channel.resetConnectBackoff();
        }
    }

    /** Ends all calls with UNAVAILABLE. Closing twice is fine. */
    @Override
    public void close() {
        closed = true;
        connections.values().forEach(connection -> connection.channel().shutdownNow());
        Deadline deadline = Deadline.after(CLOSE_TIMEOUT);
        try {
            for (Connection connection : connections.values()) {
                connection
                        .channel()
                        .awaitTermination(deadline.remainingNanos(), TimeUnit.NANOSECONDS);
            }
        } catch (InterruptedException e) { // calls have ended; only sockets may be left
            Thread.currentThread().interrupt();
        }
        loops.shutdownGracefully(0, CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }
}
