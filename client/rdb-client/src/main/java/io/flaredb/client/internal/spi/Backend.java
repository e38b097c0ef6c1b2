package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.region.SplitRegionResponse;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * A remote cluster or an embedded store. Arguments have already been validated.
 *
 * <p>The methods declared here neither block nor throw: a future fails with a {@link
 * FlareDbException}, at the latest when the deadline expires. Futures may complete on any thread,
 * including the caller's, so dependent stages must not block. Implementations are thread-safe.
 */
public interface Backend extends AdminBackend, AutoCloseable {
    /** Returns the sender for all key-value requests. */
    KvSender kv();

    /**
     * Returns a sender for one write whose request ID was chosen by another client. Each region
     * that the write touches receives that ID. If its session has expired, the write fails with
     * {@link io.flaredb.client.internal.session.SessionExpiredException}. The other client must
     * resolve an unknown outcome itself.
     */
    KvSender kv(RequestId callerId);

    /** Returns a sender whose writes share no session with those of any other sender. */
    default KvSender kvWithOwnSessions() {
        return kv();
    }

    /** Restricts this backend to one cluster. Call it before the first operation. */
    default void bindTo(long clusterId) {}

    /**
     * Returns a sender for leases and locks, whose requests never queue behind those of {@link
     * #kv}.
     */
    default KvSender coordinationKv() {
        return kv();
    }

    /**
     * Returns a sender for automatic renewals, which do not queue behind the requests of {@link
     * #coordinationKv}.
     */
    default KvSender renewalKv() {
        return coordinationKv();
    }

    /**
     * Returns the timeout for a renewal or a step of a lock. It is longer while the cluster
     * responds slowly, because the client would only repeat the request.
     */
    default Duration coordinationTimeout(Duration timeout) {
        return timeout;
    }

    WatchTransport watches();

    /** Returns a transport whose streams do not wait behind those of {@link #watches}. */
    default WatchTransport lockWatches() {
        return watches();
    }

    CompletableFuture<TimestampRange> timestamps(int count, Deadline deadline);

    CompletableFuture<Long> clusterId(Deadline deadline);

    /**
     * Splits the region that contains a key. A request that may have been applied is not retried.
     */
    CompletableFuture<SplitRegionResponse> splitRegion(
            Bytes key, boolean autoMerge, Deadline deadline);

    /** Ends the in-flight operations as described in {@link FlareDb#close}. Idempotent. */
    @Override
    void close();
}
