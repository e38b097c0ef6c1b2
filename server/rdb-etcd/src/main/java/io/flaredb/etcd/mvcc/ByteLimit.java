package io.flaredb.etcd.mvcc;

import java.util.function.LongConsumer;
import java.util.function.Supplier;

/**
 * Counts the bytes that a request reads, changes or returns, and ends the request at a limit. Not
 * thread-safe.
 */
public final class ByteLimit implements LongConsumer {
    private final long maxBytes;
    private final Supplier<RuntimeException> exceeded;
    private long usedBytes;

    public ByteLimit(long maxBytes, Supplier<RuntimeException> exceeded) {
        this.maxBytes = maxBytes;
        this.exceeded = exceeded;
    }

    /**
     * Returns a limit that rejects the request.
     *
     * @param subject the start of the message, which the limit follows
     */
    public static ByteLimit rejecting(long maxBytes, String subject, String remedy) {
        return new ByteLimit(
                maxBytes,
                () ->
                        EtcdException.limitExceeded(
                                "%s more than %d bytes; %s".formatted(subject, maxBytes, remedy)));
    }

    /** Counts bytes, and throws if they exceed the limit. */
    @Override
    public void accept(long bytes) {
        usedBytes += bytes;
        if (usedBytes > maxBytes) {
            throw exceeded.get();
        }
    }

    public long usedBytes() {
        return usedBytes;
    }
}
