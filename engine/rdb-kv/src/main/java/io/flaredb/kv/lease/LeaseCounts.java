package io.flaredb.kv.lease;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Counts the leases of a region and of each owner, for the limits of a grant. The counts are loaded
 * from storage on first use, and again after a snapshot has replaced the region's data.
 * Thread-safe.
 */
public final class LeaseCounts {
    private final ReplicaStorage storage;
    private final RegionId region;
    private final Supplier<KeyRange> range;

    private final Map<String, Integer> byOwner = new HashMap<>(); // guarded by this
    private final List<KeyRange> uncounted = new ArrayList<>(); // guarded by this
    private KeyRange covered = KeyRange.ALL; // includes the uncounted ranges; guarded by this
    private int total; // guarded by this
    private long generation = -1; // of the data that was counted, or -1; guarded by this

    public LeaseCounts(ReplicaStorage storage, RegionId region, Supplier<KeyRange> range) {
        this.storage = storage;
        this.region = region;
        this.range = range;
    }

    /** Returns the number of live leases. May read from disk. */
    public synchronized int total() {
        load();
        return total;
    }

    synchronized int ownedBy(String owner) {
        load();
        return byOwner.getOrDefault(owner, 0);
    }

    /** Counts a change that has not been committed yet. */
    synchronized void add(String owner, int change) {
        load();
        total += change;
        byOwner.merge(owner, change, (a, b) -> a + b == 0 ? null : a + b);
    }

    /** Discards the counts, because the range has changed or a batch was not committed. */
    public synchronized void invalidate() {
        generation = -1;
    }

    /**
     * Adds the counts of a frozen right neighbor just before a merge, which avoids counting all
     * leases again.
     */
    public synchronized void absorb(LeaseCounts source) {
        resetIfStale();
        synchronized (source) {
            source.resetIfStale();
            source.byOwner.forEach((owner, count) -> byOwner.merge(owner, count, Integer::sum));
            total += source.total;
            uncounted.addAll(source.uncounted);
            covered = new KeyRange(covered.startInclusive(), source.covered.endExclusive());
        }
    }

    private void resetIfStale() {
        long current = storage.generation(region);
        KeyRange currentRange = range.get();
        if (generation != current || !covered.equals(currentRange)) {
            generation = current;
            covered = currentRange;
            byOwner.clear();
            total = 0;
            uncounted.clear();
            uncounted.add(currentRange);
        }
    }

    private void load() {
        resetIfStale();
        long current = generation;
        invalidate(); // in case a read fails
        for (KeyRange part : uncounted) {
            storage.forEachLease(
                    part,
                    entry -> {
                        StoredLease lease = StoredLease.decodeLive(entry.value());
                        if (lease != null) {
                            byOwner.merge(lease.terms().owner(), 1, Integer::sum);
                            total++;
                        }
                    });
        }
        uncounted.clear();
        generation = current;
    }
}
