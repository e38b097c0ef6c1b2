package io.flaredb.etcd.mvcc;

import io.flaredb.etcd.proto.KeyChange;

/**
 * The place of a change in the history of a key space. A read "before" a position sees exactly the
 * changes that precede it.
 *
 * @param ordinal orders the changes of one revision
 */
public record ChangePosition(long revision, int ordinal) implements Comparable<ChangePosition> {
    /** Returns the position of a revision's first change. */
    public static ChangePosition startOf(long revision) {
        return new ChangePosition(revision, 0);
    }

    /** Returns the position before which a read sees the state at a revision. */
    public static ChangePosition after(long revision) {
        return startOf(revision + 1);
    }

    public static ChangePosition of(KeyChange change) {
        return new ChangePosition(change.getRevision(), change.getOrdinal());
    }

    public static ChangePosition previousOf(KeyChange change) {
        return new ChangePosition(change.getPreviousRevision(), change.getPreviousOrdinal());
    }

    public boolean isBefore(ChangePosition other) {
        return compareTo(other) < 0;
    }

    @Override
    public int compareTo(ChangePosition other) {
        return revision != other.revision
                ? Long.compare(revision, other.revision)
                : Integer.compare(ordinal, other.ordinal);
    }

    public ChangePosition next() {
        return new ChangePosition(revision, ordinal + 1);
    }
}
