package io.flaredb.rpc;

import io.grpc.netty.shaded.io.netty.channel.IoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.IoHandlerFactory;
import io.grpc.netty.shaded.io.netty.channel.SingleThreadIoEventLoop;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * An event loop that runs tasks for a time that is proportional to its last pass over the sockets.
 *
 * <p>Netty's time is fixed. A long one delays responses from other stores. With a short one, a loop
 * with thousands of busy connections accepts requests faster than it responds (a receive livelock).
 */
final class BalancedEventLoop extends SingleThreadIoEventLoop {
    private static final long MIN_TASK_NANOS = TimeUnit.MILLISECONDS.toNanos(10);
    private static final long MAX_TASK_NANOS = TimeUnit.SECONDS.toNanos(2);
    private static final int TASK_TIME_PER_IO_TIME = 3;

    private final AtomicLong polls = new AtomicLong();
    private long ioNanos;

    BalancedEventLoop(IoEventLoopGroup parent, Executor executor, IoHandlerFactory io) {
        super(parent, executor, io);
    }

    @Override
    protected int runIo() {
        boolean mayBlock = !hasTasks();
        long startNanos = System.nanoTime();
        int handled = super.runIo();
        ioNanos = mayBlock ? 0 : System.nanoTime() - startNanos;
        return handled;
    }

    @Override
    protected boolean runAllTasks(long timeoutNanos) {
        return super.runAllTasks(
                Math.clamp(TASK_TIME_PER_IO_TIME * ioNanos, MIN_TASK_NANOS, MAX_TASK_NANOS));
    }

    @Override
    protected Runnable pollTask() {
        polls.lazySet(polls.get() + 1);
        return super.pollTask();
    }

    /** Returns a number that grows while the loop runs tasks. */
    long progress() {
        return polls.get();
    }
}
