package io.flaredb.rpc.memory;

import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;

/**
 * Finds the sizes of the gRPC messages in the frames of one stream. gRPC reports a size only after
 * it has buffered the message. Not thread-safe.
 */
final class MessagePrefixReader {
    /** One byte of flags, and the size of the message in four. */
    static final int PREFIX_BYTES = 5;

    private final int maxMessageBytes;
    private int prefixPosition;
    private long messageBytes;
    private long missingBytes;

    MessagePrefixReader(int maxMessageBytes) {
        this.maxMessageBytes = maxMessageBytes;
    }

    /** Returns the size of the last message whose prefix has begun. */
    long messageBytes() {
        return messageBytes;
    }

    /**
     * Returns the total size of the messages whose prefixes end in a frame, including the prefixes,
     * or -1 if one of them is too large.
     */
    long read(ByteBuf data) {
        long announcedBytes = 0;
        int index = data.readerIndex();
        while (index < data.writerIndex()) {
            if (missingBytes > 0) {
                int skipped = (int) Math.min(missingBytes, data.writerIndex() - index);
                missingBytes -= skipped;
                index += skipped;
                continue;
            }
            int next = data.getUnsignedByte(index++);
            messageBytes = prefixPosition == 0 ? 0 : (messageBytes << 8) | next; // skips the flags
            if (++prefixPosition == PREFIX_BYTES) {
                if (messageBytes > maxMessageBytes) {
                    return -1;
                }
                prefixPosition = 0;
                missingBytes = messageBytes;
                announcedBytes += PREFIX_BYTES + messageBytes;
            }
        }
        return announcedBytes;
    }
}
