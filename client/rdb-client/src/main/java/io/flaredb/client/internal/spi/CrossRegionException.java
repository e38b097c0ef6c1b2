package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.List;

/**
 * Signals that a write was divided at outdated region boundaries. The operation that started the
 * write handles this exception.
 */
public final class CrossRegionException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public CrossRegionException(RegionRef region) {
        super(
                "the range of region " + Long.toUnsignedString(region.regionId()) + " has changed",
                null,
                false,
                false);
    }

    /** Throws unless the region contains all keys. */
    public static void check(RegionRef region, List<Bytes> keys) {
        if (!keys.stream().allMatch(region.range()::contains)) {
            throw new CrossRegionException(region);
        }
    }

    /** Throws unless the region contains the range. */
    public static void check(RegionRef region, KeyRange range) {
        if (!range.intersect(region.range()).equals(range)) {
            throw new CrossRegionException(region);
        }
    }

    /** Returns the region, or throws unless it has exactly this range. */
    public static RegionRef requireRange(RegionRef region, KeyRange range) {
        if (!region.range().equals(range)) {
            throw new CrossRegionException(region);
        }
        return region;
    }
}
