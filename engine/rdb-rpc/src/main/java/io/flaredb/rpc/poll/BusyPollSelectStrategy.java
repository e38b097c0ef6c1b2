package io.flaredb.rpc.poll;

import io.grpc.netty.shaded.io.netty.channel.IoHandlerFactory;
import io.grpc.netty.shaded.io.netty.channel.SelectStrategy;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.IntSupplier;
import io.grpc.netty.shaded.io.netty.util.concurrent.SingleThreadEventExecutor;
import java.nio.channels.spi.SelectorProvider;

/** A Netty select strategy that runs a {@link BusyPoll} before the event loop blocks in select. */
public final class BusyPollSelectStrategy implements SelectStrategy {
    /** Tells Netty to skip the blocking select and process any selected keys and queued tasks. */
    private static final int SKIP_SELECT = 0;

    private final SingleThreadEventExecutor loop;
    private final BusyPoll poll;

    BusyPollSelectStrategy(SingleThreadEventExecutor loop, BusyPoll poll) {
        this.loop = loop;
        this.poll = poll;
    }

    /** Returns a factory of NIO handlers that use this strategy, for an event loop group. */
    public static IoHandlerFactory handlers() {
        return loop -> {
            var select =
                    new BusyPollSelectStrategy((SingleThreadEventExecutor) loop, new BusyPoll());
            return NioIoHandler.newFactory(SelectorProvider.provider(), () -> select)
                    .newHandler(loop);
        };
    }

    @Override
    public int calculateStrategy(IntSupplier selectNow, boolean hasTasks) throws Exception {
        if (hasTasks) {
            return selectNow.get();
        }
        return poll.poll(() -> hasWork(selectNow)) ? SKIP_SELECT : SELECT;
    }

    /**
     * {@code selectNow} clears a pending wake-up, so the causes of a wake-up are checked after it.
     */
    private boolean hasWork(IntSupplier selectNow) throws Exception {
        return selectNow.get() > 0 || loop.pendingTasks() > 0 || loop.isShuttingDown();
    }
}
