package io.flaredb.it.history.append;

import java.util.List;
import java.util.OptionalLong;

/**
 * An atomic operation as its client observed it: a transaction, a batch, a snapshot, or a plain
 * read or write.
 *
 * @param name identifies the operation in reports
 * @param endNanos when the client learned the outcome; ignored unless it is {@code COMMITTED}
 * @param timestamp the commit or snapshot timestamp, if the operation returned one
 */
public record ListTransaction(
        String name,
        Status status,
        long startNanos,
        long endNanos,
        OptionalLong timestamp,
        List<ListOperation> operations) {
    /** The outcome that the client learned. */
    public enum Status {
        COMMITTED,
        ABORTED,
        /** May take effect at any time after its start, or never. */
        UNKNOWN
    }

    public ListTransaction {
        operations = List.copyOf(operations);
    }

    <T extends ListOperation> List<T> operations(Class<T> type) {
        return operations.stream().filter(type::isInstance).map(type::cast).toList();
    }

    @Override
    public String toString() {
        return "%s (%s, %d to %d ns%s) %s"
                .formatted(
                        name,
                        status,
                        startNanos,
                        endNanos,
                        timestamp.isPresent() ? ", timestamp " + timestamp.getAsLong() : "",
                        operations);
    }
}
