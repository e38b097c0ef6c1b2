package io.flaredb.raft.snapshot;

import io.flaredb.storage.RegionId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;

/**
 * Triggers log compaction based on the bytes applied by all regions of a store.
 *
 * <p>The regions share the log's files. If sixteen logs were each compacted by their own size, they
 * would occupy gigabytes together.
 *
 * <p>Only regions with a single voter are compacted early. Other regions keep their logs so that an
 * unavailable follower can catch up without a snapshot.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class LogCompactionScheduler {
    private final Map<RegionId, Region> regions = new ConcurrentHashMap<>();
    private final AtomicLong appliedBytes = new AtomicLong();

    private record Region(BooleanSupplier onlyVoter, SnapshotManager snapshots) {}

    public void add(RegionId region, BooleanSupplier onlyVoter, SnapshotManager snapshots) {
        regions.put(region, new Region(onlyVoter, snapshots));
    }

    public void remove(RegionId region) {
        regions.remove(region);
    }

    /** Returns whether a follower delays the compaction of a region's log. */
    public boolean isHeld(RegionId region) {
        Region found = regions.get(region);
        return found != null && found.snapshots.compactionHolds().get() > 0;
    }

    /** Records the bytes that a region has applied. */
    void applied(long bytes) {
        long sum = appliedBytes.addAndGet(bytes);
        // the total did not cross a multiple of the threshold
        if (sum % SnapshotManager.COMPACTION_THRESHOLD_BYTES >= bytes) {
            return;
        }
        for (Region region : regions.values()) {
            if (region.onlyVoter.getAsBoolean()) {
                region.snapshots.compactEarly();
            }
        }
    }
}
