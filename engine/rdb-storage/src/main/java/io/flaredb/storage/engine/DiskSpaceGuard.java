package io.flaredb.storage.engine;

import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether the store can accept a write, from its free disk space and from earlier write
 * failures. Thread-safe.
 */
public final class DiskSpaceGuard {
    private final RocksHandle rocks;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;

    DiskSpaceGuard(RocksHandle rocks, WriteFailureGuard guard, DiskSpaceMonitor space) {
        this.rocks = rocks;
        this.guard = guard;
        this.space = space;
    }

    /**
     * Checks that the store can accept client writes. They are rejected before the disk is full,
     * because a failed write stops the replica, and because votes, appends from other leaders and
     * flushes need the remaining space. The check is cheap enough for every write.
     *
     * @throws NotWritableException if free space is low or an earlier write failed
     */
    public void checkWritable() {
        guard.checkNotSuspended();
        space.check();
    }

    /**
     * Checks that the disk has enough space to receive {@code bytes} of snapshot data.
     *
     * @throws NotWritableException if too little space would remain or an earlier write failed
     */
    public void checkSpaceFor(long bytes) {
        guard.checkNotSuspended();
        space.checkSpaceFor(bytes);
    }

    /**
     * Checks that the disk has enough space to receive a snapshot that replaces a region's data.
     *
     * @param replacedBytes the approximate size of that data
     * @throws NotWritableException if too little space would remain or an earlier write failed
     */
    public void checkSpaceForSnapshot(long bytes, long replacedBytes) {
        guard.checkNotSuspended();
        space.checkSpaceForSnapshot(bytes, replacedBytes);
    }

    /** Returns whether the disk has enough space to retain longer Raft logs than usual. */
    public boolean hasAmpleSpace() {
        return guard.reason() == null && space.isAmple();
    }

    /**
     * Returns whether {@link #checkWritable} fails for lack of space, but the reserve still permits
     * operations that are small or may free space, such as write resolution and log compaction.
     */
    public boolean isUsingReservedSpace() {
        return guard.reason() == null && space.isLow() && space.isOnReserve(rocks.memtableBytes());
    }

    /** Returns why {@link #checkWritable} would fail, or null if the store is writable. */
    public @Nullable String notWritableReason() {
        String reason = guard.reason();
        return reason != null ? reason : space.problem();
    }
}
