package io.flaredb.server.apply;

import com.google.common.collect.Maps;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.proto.kv.SnapshotNotFound;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.PinnedRange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionVariable;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The read snapshots that one replica has pinned. They exist only in memory. Lifetimes are in
 * region time, so a replica that applies an old cut does not extend it. Thread-safe.
 */
public final class SnapshotPins {
    /** How long a user who is not an administrator can keep a full disk from being reclaimed. */
    private static final long FULL_DISK_AGE_MILLIS = 60_000;

    /** Exceeds the coordinator's limit, because a restarted coordinator has lost its count. */
    private static final int MAX_PINS = 2 * SnapshotHandle.MAX_OPEN;

    /**
     * The data at a cut.
     *
     * @param timeMillis the region time of the cut
     * @param scope the range of the whole snapshot
     */
    public record Pin(PinnedRange view, long timeMillis, KeyRange scope) {
        /** Returns whether the view has all keys that the snapshot needs from a region. */
        public boolean serves(KeyRange region) {
            return overlaps(region) && view.covers(region.intersect(scope));
        }

        boolean overlaps(KeyRange region) {
            return !region.intersect(scope).isEmpty();
        }
    }

    private record Claimed(Pin pin, Map<SnapshotHandle, Long> deadlines) {
        Claimed withView(PinnedRange view) {
            return new Claimed(
                    new Pin(view, pin.timeMillis(), pin.scope()), new HashMap<>(deadlines));
        }
    }

    private final StorageEngine engine;
    private final RegionId region;
    private final RegionClock clock;

    @GuardedBy("this")
    private final Map<Long, Claimed> pins = new HashMap<>();

    @GuardedBy("this")
    private long firstTimestamp = Long.MAX_VALUE;

    @GuardedBy("this")
    private boolean closed;

    public SnapshotPins(StorageEngine engine, RegionId region, RegionClock clock) {
        this.engine = engine;
        this.region = region;
        this.clock = clock;
    }

    /** Executes the entry that the region has just applied. Apply thread only. */
    void apply(RaftCommand.PinCommand command) {
        ApplyState state = engine.applyState(region);
        expire();
        switch (command) {
            case RaftCommand.Cut cut ->
                    add(
                            cut,
                            new Pin(
                                    new PinnedRange(
                                            state.bounds().range().intersect(cut.range()),
                                            engine.pin(),
                                            state.regionTimeMillis()),
                                    state.regionTimeMillis(),
                                    cut.range()));
            case RaftCommand.UpdatePin update -> update(update, state.regionTimeMillis());
        }
    }

    private synchronized void add(RaftCommand.Cut cut, Pin pin) {
        // The coordinators of different ranges count separately, and users must not block a backup.
        List<SnapshotHandle> open = handles();
        if (closed
                || pins.size() >= MAX_PINS
                || cut.handles().stream()
                        .allMatch(each -> !each.privileged() && each.exceedsLimit(open))
                || pins.containsKey(cut.timestamp())) {
            pin.view().close();
            return;
        }
        Map<SnapshotHandle, Long> deadlines = new HashMap<>();
        cut.handles()
                .forEach(each -> deadlines.put(each, pin.timeMillis() + each.lifetimeMillis()));
        pins.put(cut.timestamp(), new Claimed(pin, deadlines));
        firstTimestamp = Math.min(firstTimestamp, cut.timestamp());
    }

    private synchronized void update(RaftCommand.UpdatePin update, long nowMillis) {
        Claimed claimed = pins.get(update.timestamp());
        if (claimed == null) {
            return;
        }
        for (var entry : claimed.deadlines().entrySet()) {
            SnapshotHandle handle = entry.getKey();
            if (update.handleId() == 0 || handle.matches(update.owner(), update.handleId())) {
                entry.setValue(update.release() ? 0 : nowMillis + handle.lifetimeMillis());
            }
        }
        expire();
    }

    /** Gives the child of a split the snapshots of its range. */
    public void inherit(SnapshotPins parent, KeyRange range) {
        Map<Long, Claimed> inherited = parent.slice(range);
        synchronized (this) {
            pins.putAll(inherited);
            resetFirstTimestamp();
        }
    }

    /**
     * Extends the snapshots to the source of a merge, and drops those that either replica lacks.
     */
    public void merge(KeyRange range, SnapshotPins source, KeyRange sourceRange) {
        Map<Long, Claimed> right = source.slice(sourceRange);
        synchronized (this) {
            Map<Long, Claimed> left = slice(range);
            release(pins);
            for (long timestamp : List.copyOf(left.keySet())) {
                Claimed other = right.remove(timestamp);
                if (other != null) {
                    Claimed own = Objects.requireNonNull(left.remove(timestamp));
                    pins.put(timestamp, own.withView(own.pin().view().concat(other.pin().view())));
                }
            }
            adoptIfComplete(left, sourceRange);
            adoptIfComplete(right, range);
            release(left);
            resetFirstTimestamp();
        }
        release(right);
    }

    /** Takes over the snapshots that need no keys from the other region of a merge. */
    private synchronized void adoptIfComplete(Map<Long, Claimed> slices, KeyRange other) {
        slices.forEach((timestamp, claimed) -> {
            if (!claimed.pin().overlaps(other)) {
                pins.put(timestamp, claimed);
            }
        });
        slices.keySet().removeAll(pins.keySet());
    }

    /**
     * Drops the snapshots whose keys a split has taken away, because their release would not reach
     * this region.
     */
    public synchronized void retain(KeyRange range) {
        Map<Long, Claimed> kept = slice(range);
        release(pins);
        pins.putAll(kept);
    }

    private synchronized Map<Long, Claimed> slice(KeyRange range) {
        Map<Long, Claimed> slices = new HashMap<>();
        pins.forEach((timestamp, claimed) -> {
            if (claimed.pin().serves(range)) {
                slices.put(
                        timestamp,
                        claimed.withView(
                                claimed.pin()
                                        .view()
                                        .slice(range.intersect(claimed.pin().scope()))));
            }
        });
        return slices;
    }

    private synchronized void resetFirstTimestamp() {
        firstTimestamp = pins.keySet().stream().reduce(Long.MAX_VALUE, Math::min);
    }

    private static void release(Map<Long, Claimed> pins) {
        for (Claimed each : pins.values()) {
            each.pin().view().close();
        }
        pins.clear();
    }

    /** Removes the handles that have expired, and releases the pins that have none left. */
    public void expire() {
        expire(false);
    }

    /** Like {@link #expire()}, but a full disk also ends the older snapshots of ordinary users. */
    public synchronized void expire(boolean diskFull) {
        for (Iterator<Claimed> all = pins.values().iterator(); all.hasNext(); ) {
            Claimed claimed = all.next();
            long nowMillis = clock.nowMillis();
            long ageMillis = nowMillis - claimed.pin().timeMillis();
            claimed.deadlines().values().removeIf(deadline -> deadline <= nowMillis);
            if (diskFull && ageMillis >= FULL_DISK_AGE_MILLIS) {
                claimed.deadlines().keySet().removeIf(handle -> !handle.privileged());
            }
            if (claimed.deadlines().isEmpty() || ageMillis >= Snapshot.MAX_AGE.toMillis()) {
                claimed.pin().view().close();
                all.remove();
            }
        }
    }

    /** Returns the pin of a snapshot, or null if there is none. */
    public synchronized @Nullable Pin find(long timestamp) {
        Claimed claimed = pins.get(timestamp);
        return claimed == null ? null : claimed.pin();
    }

    /** Returns whether a snapshot has this handle. */
    public synchronized boolean hasHandle(long timestamp, String owner, long id) {
        Claimed claimed = pins.get(timestamp);
        return claimed != null
                && claimed.deadlines().keySet().stream().anyMatch(each -> each.matches(owner, id));
    }

    /** Returns the handles of all snapshots. */
    public synchronized List<SnapshotHandle> handles() {
        return pins.values().stream().flatMap(each -> each.deadlines().keySet().stream()).toList();
    }

    /** Returns the timestamps of all snapshots. */
    public synchronized List<Long> timestamps() {
        return List.copyOf(pins.keySet());
    }

    /**
     * Returns the snapshots that delay the schedulers. That of an ordinary user does so only for
     * its first hour.
     */
    public synchronized List<Long> protectedTimestamps() {
        return List.copyOf(
                Maps.filterValues(
                                pins,
                                each ->
                                        clock.nowMillis() - each.pin().timeMillis()
                                                        < Snapshot.MAX_LIFETIME.toMillis()
                                                || each.deadlines().keySet().stream()
                                                        .anyMatch(SnapshotHandle::privileged))
                        .keySet());
    }

    /** Returns false if no replica of the region can have a snapshot. */
    public boolean wasEverCut() {
        return engine.applyState(region).variables().get(RegionVariable.CUT_TIMESTAMP) != 0;
    }

    /** Explains why this replica does not have a snapshot. */
    public synchronized SnapshotNotFound.Reason whyMissing(long timestamp, boolean isLeader) {
        if (timestamp > engine.applyState(region).variables().get(RegionVariable.CUT_TIMESTAMP)) {
            return isLeader
                    ? SnapshotNotFound.Reason.REASON_UNSPECIFIED
                    : SnapshotNotFound.Reason.REASON_BEHIND;
        }
        return timestamp >= firstTimestamp
                ? SnapshotNotFound.Reason.REASON_ENDED
                : SnapshotNotFound.Reason.REASON_UNSPECIFIED;
    }

    /** Releases all pins, and ignores later cuts. */
    public synchronized void close() {
        closed = true;
        release(pins);
    }
}
