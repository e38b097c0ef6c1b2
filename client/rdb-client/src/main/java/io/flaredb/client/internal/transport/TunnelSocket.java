package io.flaredb.client.internal.transport;

import com.google.protobuf.ByteString;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.ConnectFailures;
import io.flaredb.proto.tunnel.OpenTunnelRequest;
import io.flaredb.proto.tunnel.OpenTunnelResponse;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.AbstractChannel;
import io.grpc.netty.shaded.io.netty.channel.ChannelConfig;
import io.grpc.netty.shaded.io.netty.channel.ChannelMetadata;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.ChannelOutboundBuffer;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.channel.DefaultChannelConfig;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import java.net.ConnectException;
import java.net.SocketAddress;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A Netty channel whose bytes travel in an OpenTunnel call to a relay. gRPC uses it like a TCP
 * socket, so TLS, flow control and the tracking of sent requests work as on a direct connection. It
 * connects only after the relay has reached the target. Its event loop owns all state.
 */
final class TunnelSocket extends AbstractChannel {
    private static final ChannelMetadata METADATA = new ChannelMetadata(false);

    /** Small messages let the target acknowledge data early on a slow link. */
    private static final int MAX_MESSAGE_BYTES = 16 * 1024;

    /** Longer than the relay's own connect timeout, whose error is more precise. */
    private static final long CONNECT_TIMEOUT_SECONDS = 3;

    private final ChannelConfig config =
            new DefaultChannelConfig(this) {
                @Override
                public <T> boolean setOption(ChannelOption<T> option, T value) {
                    // gRPC sets this TCP option, and Netty would warn that it is unknown.
                    return option.equals(ChannelOption.SO_KEEPALIVE)
                            || super.setOption(option, value);
                }
            };

    private final HostAndPort target;
    private final HostAndPort relay;
    private final Runnable onClose;
    private final ClientCall<OpenTunnelRequest, OpenTunnelResponse> call;
    private @Nullable ChannelPromise connecting;
    private volatile boolean connected;
    private volatile boolean closed;

    /** Creates a socket that runs {@code onClose} when it no longer needs the relay's channel. */
    TunnelSocket(
            HostAndPort target, HostAndPort relay, io.grpc.Channel relayChannel, Runnable onClose) {
        super(null);
        this.onClose = onClose;
        this.target = target;
        this.relay = relay;
        this.call = relayChannel.newCall(TunnelGrpc.getOpenTunnelMethod(), CallOptions.DEFAULT);
    }

    @Override
    protected AbstractUnsafe newUnsafe() {
        return new AbstractUnsafe() {
            @Override
            public void connect(SocketAddress remote, SocketAddress local, ChannelPromise promise) {
                if (ensureOpen(promise)) {
                    open(promise);
                }
            }
        };
    }

    private void open(ChannelPromise promise) {
        connecting = promise;
        Future<?> timeout =
                eventLoop()
                        .schedule(
                                () ->
                                        end(
                                                Status.UNAVAILABLE.withDescription(
                                                        ConnectFailures.TIMED_OUT)),
                                CONNECT_TIMEOUT_SECONDS,
                                TimeUnit.SECONDS);
        promise.addListener(done -> timeout.cancel(false));
        call.start(new RelayListener(), new Metadata());
        call.sendMessage(OpenTunnelRequest.newBuilder().setAddress(target.toString()).build());
        call.request(1);
    }

    private void receive(ByteString data) {
        if (connected) {
            pipeline().fireChannelRead(Unpooled.wrappedBuffer(data.toByteArray()));
            pipeline().fireChannelReadComplete();
        } else {
            connected = true;
            Objects.requireNonNull(connecting).trySuccess();
            pipeline().fireChannelActive();
        }
        call.request(1); // HTTP/2 flow control inside the tunnel bounds the unread data
    }

    /**
     * Closes the socket. The relay's status reaches the calls only if none can have been sent,
     * because a denial would wrongly prove that a sent request had no effect.
     */
    private void end(Status status) {
        if (!connected) {
            String reason = ConnectFailures.describe(status);
            Status failure =
                    (ErrorClassifier.isDenial(status) ? status : Status.UNAVAILABLE)
                            .withDescription(
                                    "%s (through %s)"
                                            .formatted(
                                                    reason != null
                                                            ? reason
                                                            : status.getDescription(),
                                                    relay));
            Objects.requireNonNull(connecting).tryFailure(failure.asRuntimeException());
        }
        unsafe().close(voidPromise());
    }

    @Override
    protected void doWrite(ChannelOutboundBuffer pending) {
        while (!closed && !pending.isEmpty() && call.isReady()) {
            ByteString data = ByteString.EMPTY;
            while (data.size() < MAX_MESSAGE_BYTES && pending.current() instanceof ByteBuf next) {
                int bytes = Math.min(next.readableBytes(), MAX_MESSAGE_BYTES - data.size());
                data = data.concat(ByteString.copyFrom(next.readSlice(bytes).nioBuffer()));
                if (!next.isReadable()) {
                    pending.remove(); // its listeners may close this socket
                }
            }
            if (!closed && !data.isEmpty()) {
                call.sendMessage(OpenTunnelRequest.newBuilder().setData(data).build());
            }
        }
    }

    @Override
    protected void doClose() {
        closed = true;
        if (connecting != null) {
            connecting.tryFailure(new ConnectException("the tunnel was closed"));
            call.cancel("the tunnel was closed", null);
        }
        onClose.run();
    }

    @Override
    protected void doDisconnect() {
        doClose();
    }

    @Override
    protected void doBeginRead() {}

    @Override
    protected void doBind(SocketAddress local) {
        throw new UnsupportedOperationException("a tunnel has no local address");
    }

    @Override
    protected boolean isCompatible(EventLoop loop) {
        return true;
    }

    @Override
    protected SocketAddress localAddress0() {
        return relay.unresolved();
    }

    @Override
    protected SocketAddress remoteAddress0() {
        return target.unresolved();
    }

    @Override
    public ChannelConfig config() {
        return config;
    }

    @Override
    public boolean isOpen() {
        return !closed;
    }

    @Override
    public boolean isActive() {
        return connected && !closed;
    }

    @Override
    public ChannelMetadata metadata() {
        return METADATA;
    }

    private final class RelayListener extends ClientCall.Listener<OpenTunnelResponse> {
        @Override
        public void onMessage(OpenTunnelResponse response) {
            runOnLoop(() -> receive(response.getData()));
        }

        @Override
        public void onReady() {
            runOnLoop(() -> {
                if (connected) {
                    unsafe().flush();
                }
            });
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            runOnLoop(() -> end(status));
        }

        private void runOnLoop(Runnable event) {
            try {
                eventLoop()
                        .execute(() -> {
                            if (!closed) {
                                event.run();
                            }
                        });
            } catch (RejectedExecutionException poolClosed) {
                // The pool has failed all calls.
            }
        }
    }
}
