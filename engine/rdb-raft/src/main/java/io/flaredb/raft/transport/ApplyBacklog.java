package io.flaredb.raft.transport;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.LongSupplier;

/**
 * Tracks the size of the entries that a follower has appended but not yet applied. JRaft keeps
 * these entries in memory. Thread-safe.
 */
final class ApplyBacklog {
    /** JRaft's approximate memory overhead per entry. */
    private static final int ENTRY_OVERHEAD_BYTES = 256;

    private final LongSupplier appliedIndex;

    // Guarded by this.
    private final Deque<Append> appends = new ArrayDeque<>(); // in index order
    private long bytes;

    /** The entries of one request. */
    private record Append(long lastIndex, long bytes) {}

    /**
     * Creates an empty backlog.
     *
     * @param appliedIndex supplies the replica's applied index; throws {@link
     *     IllegalStateException} once the replica has stopped
     */
    ApplyBacklog(LongSupplier appliedIndex) {
        this.appliedIndex = appliedIndex;
    }

    /**
     * Adds the entries of a request. They replace earlier requests for the same indexes, which the
     * replica has either rejected or will truncate.
     *
     * @param prevIndex the index that precedes the first entry
     */
    synchronized void add(long prevIndex, int count, int dataBytes) {
        while (!appends.isEmpty() && appends.getLast().lastIndex() > prevIndex) {
            bytes -= appends.removeLast().bytes();
        }
        Append next =
                new Append(prevIndex + count, dataBytes + (long) count * ENTRY_OVERHEAD_BYTES);
        appends.add(next);
        bytes += next.bytes();
    }

    synchronized long bytes() {
        long applied = applied();
        while (!appends.isEmpty() && appends.getFirst().lastIndex() <= applied) {
            bytes -= appends.removeFirst().bytes();
        }
        return bytes;
    }

    /** Returns whether the replica has stopped and therefore holds no entries. */
    boolean isStopped() {
        return applied() == Long.MAX_VALUE;
    }

    private long applied() {
        try {
            return appliedIndex.getAsLong();
        } catch (IllegalStateException e) {
            return Long.MAX_VALUE;
        }
    }
}
