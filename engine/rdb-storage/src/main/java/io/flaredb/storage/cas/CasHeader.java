package io.flaredb.storage.cas;

import org.jspecify.annotations.Nullable;

/**
 * The version and expiry of a CAS key, which can be read without copying its value.
 *
 * @param version unsigned; 0 if the key is absent
 * @param expiry null if the key is permanent or absent
 * @param largeValueBytes the size of the value if it is stored separately; otherwise 0
 */
public record CasHeader(long version, @Nullable KeyExpiry expiry, int largeValueBytes) {
    public static final CasHeader ABSENT = new CasHeader(0, null);

    /** Creates the header of a key whose value is not large. */
    public CasHeader(long version, @Nullable KeyExpiry expiry) {
        this(version, expiry, 0);
    }

    static CasHeader of(CasValue record) {
        int size = record.value().size();
        return new CasHeader(
                record.version(), record.expiry(), size > CasRecord.MAX_INLINE_BYTES ? size : 0);
    }

    /** Returns whether the entry is in {@link io.flaredb.storage.ColumnFamily#LARGE_CAS}. */
    public boolean isLarge() {
        return largeValueBytes != 0;
    }
}
