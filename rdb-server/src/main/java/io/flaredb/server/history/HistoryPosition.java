package io.flaredb.server.history;

/**
 * A point in the sequence of a region's changes. It is the same on all replicas.
 *
 * @param logIndex the log entry of the first change after this point
 * @param ordinal the number of changes of that entry before this point
 */
public record HistoryPosition(long logIndex, int ordinal) implements Comparable<HistoryPosition> {
    /** Returns the position after all changes of a log entry. */
    public static HistoryPosition afterEntry(long logIndex) {
        return new HistoryPosition(logIndex + 1, 0);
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
