package io.flaredb.rpc.connection;

import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A timeout for the other end of a connection, which the server's own delays do not use up.
 *
 * <p>It counts ticks of the connection's current event loop, so a stall of that loop costs one
 * tick, however long it is. A deadline on the clock would blame the client for it: a server that
 * has just started loads about 1,000 classes during its first call, which takes seconds on a busy
 * machine.
 *
 * <p>Thread-safe, because a connection can move to another loop.
 */
final class SilenceTimeout {
    private static final int TICKS = 10;

    private final Channel channel;
    private final long tickNanos;
    private final Runnable onExpired;
    private volatile @Nullable Future<?> nextTick;
    private volatile boolean isCancelled;

    private SilenceTimeout(Channel channel, Duration timeout, Runnable onExpired) {
        this.channel = channel;
        this.tickNanos = timeout.toNanos() / TICKS;
        this.onExpired = onExpired;
    }

    /** Starts a timeout for a channel that has an event loop. Closing the channel cancels it. */
    static SilenceTimeout start(Channel channel, Duration timeout, Runnable onExpired) {
        var started = new SilenceTimeout(channel, timeout, onExpired);
        started.tick(TICKS);
        channel.closeFuture().addListener(_ -> started.cancel());
        return started;
    }

    void cancel() {
        isCancelled = true;
        Future<?> tick = nextTick;
        if (tick != null) {
            tick.cancel(false); // otherwise it would retain the channel until it is due
        }
    }

    private void tick(int remaining) {
        if (isCancelled) {
            return;
        }
        if (remaining == 0) {
            onExpired.run();
        } else {
            nextTick =
                    channel.eventLoop()
                            .schedule(() -> tick(remaining - 1), tickNanos, TimeUnit.NANOSECONDS);
        }
    }
}
