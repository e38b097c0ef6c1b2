package io.flaredb.raft.snapshot;

import io.flaredb.storage.RegionId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;

/**
 * Cuts the logs of a store's regions by what it has applied of them all. Their entries lie in the
 * same files, which are used again only while these are few: sixteen logs that are each cut by
 * their own length fill gigabytes of new files.
 *
 * <p>Only of regions that have no other replica. One that is away catches up from the log, and the
 * shorter that is, the sooner it needs the whole region.
 *
 * <p>Thread-safe; never blocks.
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

    /** Counts what any region has applied. */
    void applied(long bytes) {
        long sum = appliedBytes.addAndGet(bytes);
        if (sum % SnapshotManager.AFTER_BYTES >= bytes) { // it has passed no multiple of that
            return;
        }
        for (Region region : regions.values()) {
            if (region.onlyVoter.getAsBoolean()) {
                region.snapshots.cutEarly();
            }
        }
    }
}
