package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * Maps leases to the keys that are attached to them in one region, and holds the time of each
 * lease's next check. Not thread-safe.
 *
 * <p>The index may list a key that is no longer attached, because it is loaded while the region
 * changes. Keys are held within a memory budget. A lease with a key that did not fit is marked as
 * <i>incomplete</i>, and its keys must be found in storage. The number of leases is bounded by the
 * limits on grants.
 */
final class AttachmentIndex {
    /** The approximate heap size of a key's entries, without the bytes of the key. */
    static final int KEY_OVERHEAD_BYTES = 128;

    /**
     * Keys of one lease that were taken out of the index.
     *
     * @param complete false if the index has dropped the lease, and storage may have other keys
     */
    record LeaseKeys(Bytes leaseId, List<Bytes> keys, boolean complete) {}

    private static final class TrackedLease {
        final Bytes id;
        final NavigableSet<Bytes> keys = new TreeSet<>();
        boolean complete = true;
        long checkAtMillis; // changes only while the lease is not in the schedule

        TrackedLease(Bytes id) {
            this.id = id;
        }
    }

    private final Semaphore budgetBytes;
    private final Map<Bytes, TrackedLease> byId = new HashMap<>();
    private final NavigableMap<Bytes, TrackedLease> byKey = new TreeMap<>();
    private final NavigableSet<TrackedLease> schedule =
            new TreeSet<>(
                    Comparator.<TrackedLease>comparingLong(lease -> lease.checkAtMillis)
                            .thenComparing(lease -> lease.id));
    private int usedBytes; // of the budget

    /**
     * Creates an empty index.
     *
     * @param budgetBytes shared by all regions of the store
     */
    AttachmentIndex(Semaphore budgetBytes) {
        this.budgetBytes = budgetBytes;
    }

    /**
     * Adds a key, unless the index already has it. A scan therefore cannot override a later change.
     *
     * @param checkAtMillis the time of the first check, if the lease is new to the index
     */
    void add(Bytes key, Bytes leaseId, long checkAtMillis) {
        if (byKey.containsKey(key)) {
            return;
        }
        TrackedLease lease = track(leaseId, checkAtMillis);
        if (budgetBytes.tryAcquire(sizeOf(key))) {
            usedBytes += sizeOf(key);
            lease.keys.add(key);
            byKey.put(key, lease);
        } else {
            lease.complete = false;
        }
    }

    /** Reverts {@link #take}, after the keys could not be deleted. */
    void restore(LeaseKeys taken, long checkAtMillis) {
        taken.keys().forEach(key -> add(key, taken.leaseId(), checkAtMillis));
        if (!taken.complete()) {
            track(taken.leaseId(), checkAtMillis).complete = false;
        }
    }

    void remove(Bytes key) {
        TrackedLease lease = byKey.remove(key);
        if (lease == null) {
            return;
        }
        budgetBytes.release(sizeOf(key));
        usedBytes -= sizeOf(key);
        lease.keys.remove(key);
        if (lease.keys.isEmpty() && lease.complete) {
            byId.remove(lease.id);
            schedule.remove(lease);
        }
    }

    void remove(KeyRange range) {
        keysIn(byKey.navigableKeySet(), range, Integer.MAX_VALUE).forEach(this::remove);
    }

    /**
     * Removes and returns at most {@code limit} keys of a lease, and removes the lease with its
     * last key. Returns null if the index does not have the lease.
     */
    @Nullable LeaseKeys take(Bytes leaseId, int limit) {
        TrackedLease lease = byId.get(leaseId);
        if (lease == null) {
            return null;
        }
        List<Bytes> keys = keysIn(lease.keys, KeyRange.ALL, limit);
        keys.forEach(this::remove);
        if (!lease.keys.isEmpty()) {
            return new LeaseKeys(leaseId, keys, true);
        }
        byId.remove(leaseId);
        schedule.remove(lease);
        return new LeaseKeys(leaseId, keys, lease.complete);
    }

    /** Removes all leases and returns their memory to the budget, without visiting the keys. */
    void clear() {
        byId.clear();
        byKey.clear();
        schedule.clear();
        budgetBytes.release(usedBytes);
        usedBytes = 0;
    }

    /** Returns the first keys of a lease within a range, or null if the lease is incomplete. */
    @Nullable List<Bytes> keys(Bytes leaseId, KeyRange range, int limit) {
        TrackedLease lease = byId.get(leaseId);
        if (lease == null) {
            return List.of();
        }
        return lease.complete ? keysIn(lease.keys, range, limit) : null;
    }

    /** Returns the leases whose check is due, and schedules their next check. */
    List<Bytes> pollDue(long nowMillis, long nextCheckAtMillis, int limit) {
        List<Bytes> due =
                schedule.stream()
                        .takeWhile(lease -> lease.checkAtMillis <= nowMillis)
                        .limit(limit)
                        .map(lease -> lease.id)
                        .toList();
        due.forEach(leaseId -> reschedule(leaseId, nextCheckAtMillis));
        return due;
    }

    /** Sets the time of a lease's next check, if the index has the lease. */
    void reschedule(Bytes leaseId, long checkAtMillis) {
        TrackedLease lease = byId.get(leaseId);
        if (lease != null) {
            schedule.remove(lease);
            lease.checkAtMillis = checkAtMillis;
            schedule.add(lease);
        }
    }

    boolean contains(Bytes leaseId) {
        return byId.containsKey(leaseId);
    }

    boolean isEmpty() {
        return byId.isEmpty();
    }

    /** Returns the number of keys in memory. */
    int keyCount() {
        return byKey.size();
    }

    private TrackedLease track(Bytes leaseId, long checkAtMillis) {
        TrackedLease lease = byId.get(leaseId);
        if (lease == null) {
            lease = new TrackedLease(leaseId);
            byId.put(leaseId, lease);
            reschedule(leaseId, checkAtMillis);
        }
        return lease;
    }

    private static List<Bytes> keysIn(NavigableSet<Bytes> keys, KeyRange range, int limit) {
        // A stream would count the whole view first.
        List<Bytes> found = new ArrayList<>();
        for (Bytes key : keys.tailSet(range.startInclusive(), true)) {
            if (found.size() == limit || !range.contains(key)) {
                break;
            }
            found.add(key);
        }
        return found;
    }

    private static int sizeOf(Bytes key) {
        return KEY_OVERHEAD_BYTES + key.size();
    }
}
