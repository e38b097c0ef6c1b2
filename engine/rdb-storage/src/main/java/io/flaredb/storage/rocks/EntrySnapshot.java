package io.flaredb.storage.rocks;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import org.jspecify.annotations.Nullable;

/** Reads stored entries at one point in time. Confined to one thread. */
public interface EntrySnapshot {
    /** Returns the key's value, or null if the key is absent. */
    byte @Nullable [] get(ColumnFamily family, Bytes key);

    /** Opens a cursor, which must be closed before this snapshot. */
    EntryCursor cursor(ColumnFamily family, KeyRange range, boolean reverse);

    /** See {@link LargeValueLimiter#reserveScan}. */
    LargeValueLimiter.Reservation reserveScan(ColumnFamily family);
}
