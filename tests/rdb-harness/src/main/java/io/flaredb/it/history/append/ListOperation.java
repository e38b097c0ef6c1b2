package io.flaredb.it.history.append;

import java.util.Arrays;

/** A step of a transaction on keys whose values are lists of integers. */
public sealed interface ListOperation {
    String key();

    /** Appends an element that is unique in the whole history. */
    record Append(String key, int element) implements ListOperation {
        @Override
        public String toString() {
            return "append " + key + " " + element;
        }
    }

    /**
     * Reads a list. An absent key is an empty list. A scan is recorded as a read of every key that
     * its range could contain, which exposes phantoms.
     */
    record Read(String key, int... elements) implements ListOperation {
        @Override
        public String toString() {
            return "read " + key + " " + Arrays.toString(elements);
        }
    }
}
