package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import org.jspecify.annotations.Nullable;

/** A change to the expiry index of a region. */
public sealed interface ExpiryUpdate {

    /**
     * The expiry of one key changed.
     *
     * @param before null if the key was permanent or absent
     * @param after null if the key is now permanent or absent; differs from {@code before}
     */
    record KeyChanged(Bytes key, @Nullable KeyExpiry before, @Nullable KeyExpiry after)
            implements ExpiryUpdate {}

    /** All CAS keys in a range were deleted. The range may not have contained any that expire. */
    record RangeDeleted(KeyRange range) implements ExpiryUpdate {}
}
