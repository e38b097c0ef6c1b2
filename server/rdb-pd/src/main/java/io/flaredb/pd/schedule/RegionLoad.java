package io.flaredb.pd.schedule;

/**
 * The size and the traffic of a region.
 *
 * @param isMeasured false if the size is missing, or is that of an earlier key range
 * @param requestRate the reads and writes per second, averaged over about 30 seconds
 */
public record RegionLoad(long sizeBytes, boolean isMeasured, long requestRate) {
    private static final long MIN_HOT_RATE = 100;

    /** Returns the request rate of a hot region, and 0 for any other. */
    long hotRate() {
        return requestRate >= MIN_HOT_RATE ? requestRate : 0;
    }
}
