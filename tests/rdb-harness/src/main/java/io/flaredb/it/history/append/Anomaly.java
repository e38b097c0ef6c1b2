package io.flaredb.it.history.append;

/** A violation of strict serializability, with the transactions that prove it. */
public record Anomaly(Type type, String evidence) {
    /** The kinds of anomaly. The names in parentheses are Adya's. */
    public enum Type {
        /** A list contains an element that no transaction appended to that key. */
        GARBAGE_READ,
        /** A list contains an element of an aborted transaction (G1a). */
        ABORTED_READ,
        /** A list contains only a part of another transaction's appends (G1b), or reorders them. */
        INTERMEDIATE_READ,
        /** A read disagrees with the earlier appends of its own transaction. */
        OWN_WRITES,
        /** A list contains an element twice. */
        DUPLICATE,
        /** Neither of two reads of a key is a prefix of the other. */
        INCOMPATIBLE_ORDER,
        /** An acknowledged append is in no list, although its key was read afterwards. */
        LOST_APPEND,
        /** No serial order explains the reads (G0, G1c, G2). */
        DEPENDENCY_CYCLE,
        /** No serial order agrees with real time. */
        REAL_TIME_CYCLE,
        /** No serial order agrees with both real time and the timestamps. */
        TIMESTAMP_CYCLE
    }

    @Override
    public String toString() {
        return type + ": " + evidence;
    }
}
