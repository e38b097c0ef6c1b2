package io.flaredb.etcd.gateway;

import io.flaredb.etcd.mvcc.EtcdError;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.ByteBufUtil;
import java.io.ByteArrayOutputStream;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Collects the body of a request within the limits of its gateway. Beyond a limit it discards the
 * rest, because a client reads the error only after it has sent its request. Not thread-safe.
 */
final class RequestBody {
    /** A body of this size always fits, so large ones cannot keep leases from being renewed. */
    private static final int UNCOUNTED_BYTES = 4 << 10;

    private final GatewayLimits limits;
    private final AtomicLong totalBytes;
    private ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private long countedBytes;
    private @Nullable Status rejection;

    /**
     * @param totalBytes the size of all bodies of the gateway
     */
    RequestBody(GatewayLimits limits, AtomicLong totalBytes) {
        this.limits = limits;
        this.totalBytes = totalBytes;
    }

    void append(ByteBuf part) {
        if (rejection != null) {
            return;
        }
        long sizeBytes = (long) bytes.size() + part.readableBytes();
        if (sizeBytes > limits.bodyBytes()) {
            reject(EtcdError.REQUEST_TOO_LARGE.status());
            return;
        }
        if (sizeBytes > UNCOUNTED_BYTES) {
            long total = totalBytes.addAndGet(sizeBytes - countedBytes);
            countedBytes = sizeBytes;
            if (total > limits.totalBodyBytes()) {
                reject(EtcdError.TOO_MANY_REQUESTS.status());
                return;
            }
        }
        bytes.writeBytes(ByteBufUtil.getBytes(part));
    }

    private void reject(Status status) {
        rejection = status;
        release();
    }

    /** Returns the error if the body has exceeded a limit, and otherwise null. */
    @Nullable Status rejection() {
        return rejection;
    }

    /** Hands the content to a reader. It counts against the limit until {@link #release}. */
    JsonRequestReader read() {
        JsonRequestReader reader = new JsonRequestReader(bytes.toByteArray());
        bytes = new ByteArrayOutputStream(0);
        return reader;
    }

    /** Idempotent. */
    void release() {
        totalBytes.addAndGet(-countedBytes);
        countedBytes = 0;
        bytes = new ByteArrayOutputStream(0);
    }
}
