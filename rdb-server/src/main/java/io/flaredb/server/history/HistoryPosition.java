package io.flaredb.server.history;

import java.nio.ByteBuffer;

/**
 * A point in the sequence of a region's changes. It is the same on all replicas.
 *
 * @param logIndex the log entry of the first change after this point
 * @param ordinal the number of changes of that entry before this point
 */
public record HistoryPosition(long logIndex, int ordinal) implements Comparable<HistoryPosition> {
    static final int BYTES = Long.BYTES + Integer.BYTES;

    /** Returns the position after all changes of a log entry. */
    public static HistoryPosition afterEntry(long logIndex) {
        return new HistoryPosition(logIndex + 1, 0);
    }

    static HistoryPosition readFrom(ByteBuffer in) {
        return new HistoryPosition(in.getLong(), in.getInt());
    }

    /** Writes a form whose byte order is the order of the positions. */
    void writeTo(ByteBuffer out) {
        out.putLong(logIndex).putInt(ordinal);
    }

    public boolean isBefore(HistoryPosition other) {
        return compareTo(other) < 0;
    }

    @Override
    public int compareTo(HistoryPosition other) {
        return logIndex != other.logIndex
                ? Long.compareUnsigned(logIndex, other.logIndex)
                : Integer.compareUnsigned(ordinal, other.ordinal);
    }
}
