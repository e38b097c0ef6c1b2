package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.net.connect.HostResolver;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import java.net.SocketAddress;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Observes the connection attempts of one channel, to explain why a request was not sent in time.
 * Thread-safe.
 *
 * <p>Elapsed time does not prove that a server is unreachable, because the client may have been
 * loading classes, starved of CPU or paused. The server is reported as the cause only after the
 * event loop has polled the socket several times without progress.
 */
final class ConnectProgress {
    static final String CLIENT_WAS_LATE =
            "was not contacted: the deadline passed in the client before the request was sent;"
                    + " the client was still starting, short of CPU or paused";

    private static final int POLLS = 5;
    private static final long POLL_INTERVAL_MILLIS = 20;

    private final HostResolver resolver;

    /** The step at which the server last made the client wait; null once the server responds. */
    private volatile @Nullable String stalledStep;

    ConnectProgress(HostResolver resolver) {
        this.resolver = resolver;
    }

    /** Returns a handler for the socket of one connection attempt. */
    ChannelHandler newSocketObserver() {
        return new SocketObserver();
    }

    /** Explains the timeout of an unsent request, as a phrase that follows the server's name. */
    String describeTimeout() {
        String step = stalledStep;
        if (step != null) {
            return describeFailure(step);
        }
        if (resolver.isWaitingForLookup()) {
            return "was not contacted: the deadline passed in the client while it was resolving"
                    + " the host name";
        }
        return resolver.isHostUnknown()
                ? describeFailure(ConnectFailures.UNKNOWN_HOST)
                : CLIENT_WAS_LATE;
    }

    /** Explains a failed connection attempt, which may have used an address that is outdated. */
    String describeFailure(String reason) {
        return resolver.isHostUnknown() && !reason.equals(ConnectFailures.UNKNOWN_HOST)
                ? "cannot be reached: unknown host (at its last IP address: " + reason + ")"
                : "cannot be reached: " + reason;
    }

    /** Follows one socket until the server's first bytes arrive. Event loop only. */
    private final class SocketObserver extends ChannelDuplexHandler {
        private @Nullable String step; // the failure to report if the current step stalls

        @Override
        public void connect(
                ChannelHandlerContext context,
                SocketAddress remote,
                SocketAddress local,
                ChannelPromise promise) {
            begin(context, ConnectFailures.TIMED_OUT);
            context.connect(remote, local, promise);
        }

        @Override
        public void channelActive(ChannelHandlerContext context) {
            if (ConnectFailures.TIMED_OUT.equals(stalledStep)) {
                stalledStep = null;
            }
            context.fireChannelActive(); // sends the client's part of the handshake
            begin(context, "it accepted the connection but has not responded to the handshake");
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            step = null;
            stalledStep = null;
            context.fireChannelRead(message);
            context.pipeline().remove(this);
        }

        private void begin(ChannelHandlerContext context, String next) {
            step = next;
            poll(context, next, POLLS);
        }

        private void poll(ChannelHandlerContext context, String polled, int remaining) {
            if (!polled.equals(step) || !context.channel().isOpen()) {
                return;
            }
            if (remaining == 0) {
                stalledStep = polled;
            } else {
                context.executor()
                        .schedule(
                                () -> poll(context, polled, remaining - 1),
                                POLL_INTERVAL_MILLIS,
                                TimeUnit.MILLISECONDS);
            }
        }
    }
}
