package io.flaredb.server.heartbeat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.RangeEstimator.Estimate;
import io.flaredb.storage.engine.StorageEngine;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps size estimates of the regions that this store leads. One thread at a time refreshes them,
 * and any thread may read them.
 */
final class RegionSizeTracker {
    private static final Logger log = LoggerFactory.getLogger(RegionSizeTracker.class);

    private static final long SCAN_LIMIT_BYTES = 1L << 20;

    /** The overwritten entries in a memtable alone can exceed such a maximum size. */
    private static final long SMALL_MAX_SIZE_BYTES = 32L << 20;

    private static final long REFRESH_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** After this time, a refresh measures only new ranges and those that may need a split. */
    private static final long BUDGET_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** The state of a region that determines the result of a measurement. */
    private record Input(long version, long appliedIndex, long storedBytes, long maxSizeBytes) {}

    /** The estimate is null if the data could not be read. */
    private record Measurement(Input input, long nanos, @Nullable Estimate estimate) {}

    private final StorageEngine engine;
    private final TimeSource clock;
    private final Map<Long, Measurement> byRegion = new ConcurrentHashMap<>();

    RegionSizeTracker(StorageEngine engine, TimeSource clock) {
        this.engine = engine;
        this.clock = clock;
    }

    /** Returns how much of a region may be read. With a small maximum size, that is all of it. */
    static long scanLimitBytes(long maxSizeBytes) {
        return isSmall(maxSizeBytes) ? maxSizeBytes + maxSizeBytes / 2 : SCAN_LIMIT_BYTES;
    }

    private static boolean isSmall(long maxSizeBytes) {
        return maxSizeBytes > 0 && maxSizeBytes <= SMALL_MAX_SIZE_BYTES;
    }

    /** Returns the estimate for the descriptor's key range, or null if there is none. */
    @Nullable Estimate estimateOf(Region region) {
        Measurement last = byRegion.get(region.getId());
        return last != null && last.input().version() == region.getEpoch().getVersion()
                ? last.estimate()
                : null;
    }

    /**
     * Measures the regions that are due, oldest measurement first, and forgets all regions that are
     * not listed.
     */
    void refresh(List<Region> led, long maxSizeBytes) {
        byRegion.keySet().retainAll(led.stream().map(Region::getId).collect(Collectors.toSet()));
        if (led.isEmpty()) {
            return;
        }
        List<Region> regions =
                led.stream().sorted(Comparator.comparingLong(this::measuredNanos)).toList();
        List<KeyRange> ranges = regions.stream().map(RegionDescriptors::rangeOf).toList();
        long[] storedBytes =
                isSmall(maxSizeBytes)
                        ? engine.approximateSizesBytes(ranges)
                        : engine.approximateUnbufferedSizesBytes(ranges);
        long startNanos = clock.nanoTime();
        for (int i = 0; i < storedBytes.length; i++) {
            Region region = regions.get(i);
            Input input =
                    new Input(
                            region.getEpoch().getVersion(),
                            engine.appliedIndex(new RegionId(region.getId())),
                            storedBytes[i],
                            maxSizeBytes);
            Measurement last = byRegion.get(region.getId());
            if (last == null
                    || isUrgent(last, input)
                    || (isOutdated(last, input) && clock.nanoTime() - startNanos < BUDGET_NANOS)) {
                byRegion.put(
                        region.getId(),
                        new Measurement(input, clock.nanoTime(), measure(region, maxSizeBytes)));
            }
        }
    }

    private long measuredNanos(Region region) {
        Measurement last = byRegion.get(region.getId());
        return last == null ? Long.MIN_VALUE : last.nanos();
    }

    private static boolean isUrgent(Measurement last, Input now) {
        Input before = last.input();
        if (before.version() != now.version() || before.maxSizeBytes() != now.maxSizeBytes()) {
            return true;
        }
        long roomBytes = last.estimate() == null ? 0 : now.maxSizeBytes() - last.estimate().bytes();
        return roomBytes > 0 && now.storedBytes() - before.storedBytes() > roomBytes;
    }

    /** A compaction changes an inexact estimate without any write. */
    private boolean isOutdated(Measurement last, Input now) {
        Estimate estimate = last.estimate();
        return clock.nanoTime() - last.nanos() >= REFRESH_NANOS
                && (estimate == null
                        || last.input().appliedIndex() != now.appliedIndex()
                        || (!estimate.isExact()
                                && last.input().storedBytes() != now.storedBytes()));
    }

    private @Nullable Estimate measure(Region region, long maxSizeBytes) {
        try {
            return engine.rangeEstimator()
                    .estimate(RegionDescriptors.rangeOf(region), scanLimitBytes(maxSizeBytes));
        } catch (StorageException e) {
            log.debug("cannot measure region {}", region.getId(), e);
            return null;
        }
    }
}
