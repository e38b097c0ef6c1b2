package io.flaredb.etcd.gateway;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Message;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufAllocator;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufUtil;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.handler.stream.ChunkedInput;
import org.jspecify.annotations.Nullable;

/**
 * A response that stays in protobuf's encoding, and becomes JSON as fast as the client reads it.
 * Immutable.
 */
final class JsonMessage {
    private final Descriptor type;
    private final byte[] serialized;
    private final long jsonBytes;

    JsonMessage(Message message) {
        type = message.getDescriptorForType();
        serialized = message.toByteArray();
        long total = 0;
        for (var pieces = new JsonTranscoder(type, serialized); pieces.hasNext(); ) {
            total += pieces.next().length;
        }
        jsonBytes = total;
    }

    int heldBytes() {
        return serialized.length;
    }

    long jsonBytes() {
        return jsonBytes;
    }

    /** Returns the JSON between two ASCII texts. */
    ChunkedInput<ByteBuf> between(String prefix, String suffix) {
        JsonTranscoder pieces = new JsonTranscoder(type, serialized);
        return new ChunkedInput<>() {
            private long progress;

            @Override
            public @Nullable ByteBuf readChunk(ByteBufAllocator allocator) {
                if (!pieces.hasNext()) {
                    return null;
                }
                byte[] piece = pieces.next();
                ByteBuf chunk =
                        allocator.ioBuffer(prefix.length() + piece.length + suffix.length());
                ByteBufUtil.writeAscii(chunk, progress == 0 ? prefix : "");
                chunk.writeBytes(piece);
                ByteBufUtil.writeAscii(chunk, pieces.hasNext() ? "" : suffix);
                progress += chunk.readableBytes();
                return chunk;
            }

            @Override
            @SuppressWarnings("deprecation") // the interface requires it
            public @Nullable ByteBuf readChunk(ChannelHandlerContext context) {
                return readChunk(context.alloc());
            }

            @Override
            public boolean isEndOfInput() {
                return !pieces.hasNext();
            }

            @Override
            public long length() {
                return prefix.length() + jsonBytes + suffix.length();
            }

            @Override
            public long progress() {
                return progress;
            }

            @Override
            public void close() {}
        };
    }
}
