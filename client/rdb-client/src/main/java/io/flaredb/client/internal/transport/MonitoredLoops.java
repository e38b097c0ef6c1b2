package io.flaredb.client.internal.transport;

import com.google.common.collect.Iterables;
import com.google.common.util.concurrent.RateLimiter;
import io.flaredb.runtime.TickExecutor;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * A group of event loops that detects its own lag. Thread-safe.
 *
 * <p>A client reacts to a timeout with new connections. If lagging loops caused the timeout, those
 * connections increase the lag, and hundreds of clients never recover (a metastable failure). Such
 * reactions are therefore throttled during a lag, as in the local health awareness of Lifeguard
 * (Dadgar et al., 2018). They are not stopped, because a server may fail at the same time.
 */
final class MonitoredLoops {
    static final int RECOVERIES_PER_SECOND = 2;

    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final Duration IDLE_TICK = Duration.ofSeconds(1);
    private static final long MAX_TICK_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** A lag can explain the timeouts that follow within this time. */
    private static final long LAG_MEMORY_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(5);

    private final EventLoopGroup group;
    private final boolean ownsGroup;
    private final RateLimiter recoveries = RateLimiter.create(RECOVERIES_PER_SECOND);

    /** The time at which the next tick is due, for each loop that has been used. */
    private final Map<EventLoop, Long> tickNanos = new ConcurrentHashMap<>();

    private volatile long lastLagNanos = System.nanoTime() - LAG_MEMORY_NANOS;

    private volatile long lastUseNanos = System.nanoTime();

    MonitoredLoops(int count) {
        ThreadFactory threads = new DefaultThreadFactory("flaredb-client-io", true);
        group =
                new MultiThreadIoEventLoopGroup(
                        count,
                        (ThreadFactory)
                                task -> {
                                    Thread thread = threads.newThread(task);
                                    // The thread can outlive the application that has started it.
                                    thread.setContextClassLoader(
                                            MonitoredLoops.class.getClassLoader());
                                    return thread;
                                },
                        NioIoHandler.newFactory());
        ownsGroup = true;
    }

    /** Monitors loops that their owner stops. */
    MonitoredLoops(EventLoopGroup borrowed) {
        group = borrowed;
        ownsGroup = false;
    }

    /** Returns the loop with this number, modulo the size of the group, and starts its thread. */
    EventLoop get(int number) {
        EventLoop loop =
                (EventLoop) Iterables.get(group, Math.floorMod(number, Iterables.size(group)));
        if (tickNanos.putIfAbsent(loop, System.nanoTime()) == null) {
            scheduleTick(loop, TICK_NANOS);
        }
        return loop;
    }

    /** Keeps the ticks frequent. Without requests or a lag, they are ten times rarer. */
    void recordUse() {
        long now = System.nanoTime();
        if (now - lastUseNanos > TICK_NANOS) { // spares most requests a contended write
            lastUseNanos = now;
        }
    }

    @SuppressWarnings("FutureReturnValueIgnored") // the ticks end with the loop
    private void scheduleTick(EventLoop loop, long delayNanos) {
        tickNanos.put(loop, System.nanoTime() + delayNanos);
        try {
            loop.schedule(() -> tick(loop), delayNanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            // The loop has stopped.
        }
    }

    private void tick(EventLoop loop) {
        long now = System.nanoTime();
        if (isTickOverdue(now)) {
            lastLagNanos = now;
        }
        boolean isActive =
                now - lastUseNanos < 3 * TICK_NANOS || now - lastLagNanos < LAG_MEMORY_NANOS;
        scheduleTick(loop, isActive ? TICK_NANOS : TickExecutor.untilNext(IDLE_TICK));
    }

    private boolean isTickOverdue(long now) {
        return tickNanos.values().stream().anyMatch(due -> now - due > MAX_TICK_DELAY_NANOS);
    }

    /** Returns whether a loop is running its tasks late, or has recently done so. */
    boolean isLagging() {
        long now = System.nanoTime();
        return isTickOverdue(now) || now - lastLagNanos < LAG_MEMORY_NANOS;
    }

    /** Takes one of the permits that limit the reactions to timeouts during a lag. */
    boolean tryAcquireRecovery() {
        return recoveries.tryAcquire();
    }

    boolean isBorrowed() {
        return !ownsGroup;
    }

    boolean inEventLoop() {
        return Iterables.any(group, loop -> loop.inEventLoop());
    }

    /** Starts to stop the threads. */
    void stop() {
        if (ownsGroup) {
            group.shutdownGracefully(0, STOP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        }
    }
}
