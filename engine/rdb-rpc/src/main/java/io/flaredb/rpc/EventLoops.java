package io.flaredb.rpc;

import com.google.common.collect.ImmutableList;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import io.grpc.netty.shaded.io.netty.util.concurrent.EventExecutor;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * The Netty event loops of an {@link RpcServer}. Each connection is assigned to one loop, which
 * receives its requests and sends its responses. Thread-safe.
 */
public final class EventLoops implements AutoCloseable {
    private static final int LOOPS = 2 * Runtime.getRuntime().availableProcessors();

    private static final long CLOSE_SECONDS = 5;

    private final EventLoopGroup group =
            new MultiThreadIoEventLoopGroup(
                    LOOPS, new DefaultThreadFactory("rpc", true), NioIoHandler.newFactory());

    EventLoopGroup group() {
        return group;
    }

    /**
     * Returns the event loop of the calling thread. Tasks submitted to it run sequentially, in
     * submission order, after the current task.
     *
     * @throws IllegalStateException if the calling thread is not one of these event loops
     */
    public Executor current() {
        for (EventExecutor loop : group) {
            if (loop.inEventLoop()) {
                return loop;
            }
        }
        throw new IllegalStateException("not on an event loop: " + Thread.currentThread());
    }

    /** Returns all event loops. */
    public List<Executor> all() {
        return ImmutableList.<Executor>copyOf(group);
    }

    /**
     * Shuts the loops down; tasks already submitted still run. Close the server first. Waits up to
     * 5 s for the loops, because a closed socket keeps its port until its selector has released it.
     */
    @Override
    public void close() {
        group.shutdownGracefully(0, CLOSE_SECONDS, TimeUnit.SECONDS)
                .awaitUninterruptibly(CLOSE_SECONDS, TimeUnit.SECONDS);
    }
}
