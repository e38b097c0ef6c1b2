package io.flaredb.etcd.gateway;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.FairMemoryPool;
import io.flaredb.rpc.memory.InboundMemoryLimiter;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufUtil;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import java.io.ByteArrayOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * Collects the body of a request within the limits of its gateway. Beyond a limit it discards the
 * rest, because a client reads the error only after it has sent its request. Confined to the
 * connection's event loop.
 */
final class RequestBody {
    /** A body of this size always fits, so large ones cannot keep leases from being renewed. */
    private static final int UNCOUNTED_BYTES = InboundMemoryLimiter.MAX_ANONYMOUS_REQUEST_BYTES;

    private final int maxBytes;
    private final int maxElements;
    private final FairMemoryPool.@Nullable Reservation memory;
    private ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private long expectedBytes;
    private @Nullable JsonRequestReader reader;
    private @Nullable Status rejection;

    /**
     * @param caller null if the request lacks the credentials that the port requires
     */
    RequestBody(
            int maxBytes,
            int maxElements,
            FairMemoryPool pool,
            @Nullable CallerIdentity caller,
            Channel connection) {
        this.maxBytes = maxBytes;
        this.maxElements = maxElements;
        this.memory =
                caller == null
                        ? null
                        : pool.newReservation(
                                caller,
                                connection,
                                () ->
                                        reject(
                                                EtcdError.tooManyRequests(
                                                        RejectionReason.MESSAGE_MEMORY)));
    }

    /** Reserves the memory for a body of at least this size. */
    void expect(long sizeBytes) {
        if (rejection != null || sizeBytes <= expectedBytes) {
            return;
        }
        expectedBytes = sizeBytes;
        if (sizeBytes > maxBytes) {
            reject(EtcdError.REQUEST_TOO_LARGE.status());
        } else if (sizeBytes > UNCOUNTED_BYTES) {
            if (memory == null) {
                reject(InboundMemoryLimiter.ANONYMOUS_REQUEST_TOO_LARGE);
            } else if (memory.tryResize(sizeBytes)) {
                memory.onReceived(0);
            } else {
                reject(EtcdError.tooManyRequests(RejectionReason.MESSAGE_MEMORY));
            }
        }
    }

    void append(ByteBuf part) {
        expect((long) bytes.size() + part.readableBytes());
        if (rejection == null) {
            bytes.writeBytes(ByteBufUtil.getBytes(part));
            if (memory != null) {
                memory.onReceived(part.readableBytes());
            }
        }
    }

    private void reject(Status status) {
        rejection = status;
        release();
    }

    /**
     * Returns the reader of the complete body, which counts against the limit until {@link
     * #release}.
     *
     * @throws EtcdException if the body has exceeded a limit
     */
    JsonRequestReader reader() {
        if (rejection != null) {
            throw new EtcdException(rejection);
        }
        if (reader == null) {
            reader = new JsonRequestReader(bytes.toByteArray(), maxElements);
            bytes = new ByteArrayOutputStream(0);
        }
        return reader;
    }

    /** Idempotent. */
    void release() {
        if (memory != null) {
            memory.close();
        }
        reader = null;
        bytes = new ByteArrayOutputStream(0);
    }

    long sizeBytes() {
        return expectedBytes;
    }
}
