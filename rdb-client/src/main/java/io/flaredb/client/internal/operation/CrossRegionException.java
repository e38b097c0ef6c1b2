package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Futures;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Signals that a write does not fit in the region to which it was routed. The operation that
 * started the write handles this exception; applications never see it.
 */
final class CrossRegionException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private CrossRegionException(long regionId, Bytes outsideKey) {
        super(
                "key " + outsideKey + " is not in region " + Long.toUnsignedString(regionId),
                null,
                false,
                false);
    }

    /** Throws unless the region contains all keys. */
    static void check(RegionRef region, List<Bytes> keys) {
        for (Bytes key : keys) {
            if (!region.range().contains(key)) {
                throw new CrossRegionException(region.regionId(), key);
            }
        }
    }

    /** Throws unless the region, which contains the start of the range, also contains its end. */
    static void check(RegionRef region, KeyRange range) {
        if (!range.intersect(region.range()).equals(range)) {
            throw new CrossRegionException(region.regionId(), region.range().endExclusive());
        }
    }

    /** Returns a future that continues with {@code recovery} if the write spans regions. */
    static <T extends @Nullable Object> CompletableFuture<T> recover(
            CompletableFuture<T> write,
            Function<CrossRegionException, CompletableFuture<T>> recovery) {
        return write.exceptionallyCompose(error -> {
            Throwable cause = Futures.unwrap(error);
            return cause instanceof CrossRegionException crossRegion
                    ? recovery.apply(crossRegion)
                    : CompletableFuture.failedFuture(cause);
        });
    }
}
