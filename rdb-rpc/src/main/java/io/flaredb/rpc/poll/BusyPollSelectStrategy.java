package io.flaredb.rpc.poll;

import io.grpc.netty.shaded.io.netty.channel.IoHandlerFactory;
import io.grpc.netty.shaded.io.netty.channel.SelectStrategy;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.IntSupplier;
import io.grpc.netty.shaded.io.netty.util.concurrent.SingleThreadEventExecutor;
import java.nio.channels.spi.SelectorProvider;

/** How an event loop waits for sockets and tasks: with a {@link BusyPoll} before it sleeps. */
public final class BusyPollSelectStrategy implements SelectStrategy {
    /** Tells Netty to go on with the sockets that were selected last, if any, and with tasks. */
    private static final int GO_ON = 0;

    private final SingleThreadEventExecutor loop;
    private final BusyPoll poll;

    BusyPollSelectStrategy(SingleThreadEventExecutor loop, BusyPoll poll) {
        this.loop = loop;
        this.poll = poll;
    }

    /** For a group of event loops on Java's own sockets. */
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
        return poll.poll(() -> hasWork(selectNow)) ? GO_ON : SELECT;
    }

    /** To select takes back a wake-up, so what that may have been for is looked at afterwards. */
    private boolean hasWork(IntSupplier selectNow) throws Exception {
        return selectNow.get() > 0 || loop.pendingTasks() > 0 || loop.isShuttingDown();
    }
}
