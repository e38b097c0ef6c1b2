package io.flaredb.raft.transport;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.LongSupplier;

/**
 * How many bytes of entries a follower has logged and not applied: the library keeps them in
 * memory. Thread-safe.
 */
final class ApplyBacklog {
    /** What the library has of an entry beside its bytes. */
    private static final int ENTRY_BYTES = 256;

    private final LongSupplier appliedIndex;

    // Guarded by this.
    private final Deque<Part> parts = new ArrayDeque<>(); // ascending
    private long bytes;

    /** The entries of one request. */
    private record Part(long lastIndex, long bytes) {}

    /**
     * @param appliedIndex how far the replica is; throws IllegalStateException if it has stopped
     */
    ApplyBacklog(LongSupplier appliedIndex) {
        this.appliedIndex = appliedIndex;
    }

    /**
     * The replica is given entries. What it was given of the same indexes before it has not taken,
     * or drops.
     *
     * @param prevIndex of the entry before the first
     */
    synchronized void add(long prevIndex, int count, int dataBytes) {
        while (!parts.isEmpty() && parts.getLast().lastIndex() > prevIndex) {
            bytes -= parts.removeLast().bytes();
        }
        Part next = new Part(prevIndex + count, dataBytes + (long) count * ENTRY_BYTES);
        parts.add(next);
        bytes += next.bytes();
    }

    synchronized long bytes() {
        long applied = applied();
        while (!parts.isEmpty() && parts.getFirst().lastIndex() <= applied) {
            bytes -= parts.removeFirst().bytes();
        }
        return bytes;
    }

    /** Whether the replica has: it keeps nothing any more. */
    boolean haveStopped() {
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
