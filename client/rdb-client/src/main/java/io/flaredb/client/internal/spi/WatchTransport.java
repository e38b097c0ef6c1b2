package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Opens watch streams to the leaders of regions. The rules of {@link Backend} apply. */
public interface WatchTransport {
    /**
     * Opens a stream to the region that contains a key. Retries until a first response without a
     * region error arrives or the deadline expires.
     *
     * @param request builds the request of each attempt
     */
    CompletableFuture<RegionStream> open(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline);

    /**
     * Like {@link #open}, for a watch that counts as connected meanwhile. The stream does not wait
     * behind those of new or disconnected watches, and the deadline is never extended.
     */
    default CompletableFuture<RegionStream> replace(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
        return open(key, request, deadline);
    }

    /** Returns a transport that adds fields to the context of every request. */
    default WatchTransport withFields(RegionContext fields) {
        WatchTransport plain = this;
        return new WatchTransport() {
            @Override
            public CompletableFuture<RegionStream> open(
                    Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
                return plain.open(key, request.compose(this::addFields), deadline);
            }

            @Override
            public CompletableFuture<RegionStream> replace(
                    Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
                return plain.replace(key, request.compose(this::addFields), deadline);
            }

            private RegionRef addFields(RegionRef region) {
                return region.withFields(fields);
            }
        };
    }

    /** An open stream, which receives responses only as fast as they are requested. */
    interface RegionStream {
        /** Returns the region that accepted the request. */
        RegionRef region();

        WatchRegionResponse firstResponse();

        /**
         * Requests the next response, which has no region error. The previous future must be
         * complete. The future fails with a {@link RetryableException} if a new stream may succeed,
         * and otherwise with a {@link FlareDbException}.
         */
        CompletableFuture<WatchRegionResponse> next();

        /** Releases the stream. Must also be called after the stream has ended. Idempotent. */
        void cancel();
    }
}
