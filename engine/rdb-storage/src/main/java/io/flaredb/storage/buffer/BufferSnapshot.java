package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.Mutation;
import java.util.Comparator;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;

/** The content of a {@link WriteBuffer} at one point in time. Immutable. */
public final class BufferSnapshot {
    private final WriteBufferIndex active;
    private final int activeEnd;
    private final @Nullable WriteBufferIndex draining;

    BufferSnapshot(WriteBufferIndex active, @Nullable WriteBufferIndex draining) {
        this.active = active;
        this.activeEnd = active.visibleEnd();
        this.draining = draining;
    }

    boolean hasTables(WriteBufferIndex active, @Nullable WriteBufferIndex draining) {
        return this.active == active && this.draining == draining;
    }

    /** Returns the key's mutation, or null if RocksDB must be read. */
    public @Nullable Mutation find(ColumnFamily family, Bytes key) {
        Mutation found = active.find(family, key, activeEnd);
        return found == null && draining != null ? draining.find(family, key) : found;
    }

    public Cursor cursor(ColumnFamily family, KeyRange range, boolean reverse) {
        return new Cursor(family, range, reverse);
    }

    /** Yields one put or deletion for each buffered key of a range, in order. Not thread-safe. */
    public final class Cursor {
        private final ColumnFamily family;
        private final PriorityQueue<RunCursor> runs;
        private @Nullable Bytes lastKey;

        private Cursor(ColumnFamily family, KeyRange range, boolean reverse) {
            Comparator<RunCursor> ascending = Comparator.comparing(RunCursor::key);
            this.family = family;
            this.runs = new PriorityQueue<>(reverse ? ascending.reversed() : ascending);
            active.cursors(family, range, reverse).forEach(this::advance);
            if (draining != null) {
                draining.cursors(family, range, reverse).forEach(this::advance);
            }
        }

        private void advance(RunCursor run) {
            if (run.next()) {
                runs.add(run);
            }
        }

        /** Returns the next mutation, or null at the end of the range. */
        public @Nullable Mutation next() {
            while (!runs.isEmpty()) {
                RunCursor run = runs.remove();
                Bytes key = run.key();
                advance(run);
                // A key can be in both tables, or newer than the snapshot.
                Mutation found = lastKey != null && key.equals(lastKey) ? null : find(family, key);
                lastKey = key;
                if (found != null) {
                    return found;
                }
            }
            return null;
        }
    }
}
