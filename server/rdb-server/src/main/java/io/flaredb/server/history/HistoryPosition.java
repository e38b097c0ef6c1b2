package io.flaredb.server.history;

import java.nio.ByteBuffer;

/**
 * A point in the sequence of a region's changes. It is the same on all replicas, and stays valid
 * for its keys through splits and merges.
 *
 * @param logIndex the log entry of the first change after this point, plus the region's history
 *     offset
 * @param ordinal see {@link HistoryEvent}; 0 precedes all changes with this index
 */
public record HistoryPosition(long logIndex, long ordinal) implements Comparable<HistoryPosition> {
    static final int BYTES = 2 * Long.BYTES;

    /** Returns the position after all changes of a log entry. */
    public static HistoryPosition afterEntry(long logIndex) {
        return new HistoryPosition(logIndex + 1, 0);
    }

    static HistoryPosition readFrom(ByteBuffer in) {
        return new HistoryPosition(in.getLong(), in.getLong());
    }

    /** Writes a form whose byte order is the order of the positions. */
    void writeTo(ByteBuffer out) {
        out.putLong(logIndex).putLong(ordinal);
    }

    public boolean isBefore(HistoryPosition other) {
        return compareTo(other) < 0;
    }

    @Override
    public int compareTo(HistoryPosition other) {
        return logIndex != other.logIndex
                ? Long.compareUnsigned(logIndex, other.logIndex)
                : Long.compareUnsigned(ordinal, other.ordinal);
    }
}
