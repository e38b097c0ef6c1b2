package io.flaredb.net.connect;

import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.handler.codec.http2.Http2CodecUtil;

/**
 * Marks a connection that carries only traffic between servers, such as Raft messages and
 * heartbeats.
 *
 * <p>The receiver must know this before gRPC takes over the connection, and the only input until
 * then is the first SETTINGS frame of HTTP/2. The marker is therefore a distinctive value of a
 * harmless setting.
 */
public final class PeerMarker {
    /** Slightly above gRPC's default of 8 KiB. */
    private static final int MAX_HEADER_LIST_BYTES = 8_219;

    private PeerMarker() {}

    public static void addTo(NettyChannelBuilder channel) {
        channel.maxInboundMetadataSize(MAX_HEADER_LIST_BYTES);
    }

    /** Consumes the payload of a SETTINGS frame, and returns whether it has the marker. */
    public static boolean isIn(ByteBuf settings) {
        while (settings.isReadable(Http2CodecUtil.SETTING_ENTRY_LENGTH)) {
            char id = settings.readChar();
            if (settings.readInt() == MAX_HEADER_LIST_BYTES
                    && id == Http2CodecUtil.SETTINGS_MAX_HEADER_LIST_SIZE) {
                return true;
            }
        }
        return false;
    }
}
