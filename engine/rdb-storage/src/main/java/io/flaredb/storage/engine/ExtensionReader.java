package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import org.jspecify.annotations.Nullable;

/** Reads the column family {@link ColumnFamily#EXTENSIONS}. Callers must not modify the values. */
public interface ExtensionReader {
    /** Receives the entries of a scan. It may read from the same reader. */
    @FunctionalInterface
    interface Visitor {
        /** Returns false to end the scan. */
        boolean visit(Bytes key, byte[] value);
    }

    /** Returns the value of a key, or null if the key is absent. */
    byte @Nullable [] get(Bytes key);

    /** Visits the entries of a range in key order. */
    void scan(KeyRange range, Visitor visitor);

    /**
     * Visits the entries of a range in descending key order.
     *
     * @throws UnsupportedOperationException unless this reads a snapshot
     */
    default void scanBackward(KeyRange range, Visitor visitor) {
        throw new UnsupportedOperationException("only a snapshot can be scanned backward");
    }
}
