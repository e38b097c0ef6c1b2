package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;

/** A committed change to user data, as reported to an {@link ApplyObserver}. */
public sealed interface KvChange {
    /** The key spaces that hold user data. */
    enum Space {
        RAW,
        CAS
    }

    RegionId region();

    /** Returns the index of the log entry, unsigned. One entry can cause many changes. */
    long logIndex();

    Space space();

    /**
     * A key was written.
     *
     * @param version the new version of a CAS key, unsigned; 0 for a raw key
     */
    record Put(RegionId region, long logIndex, Space space, Bytes key, long version, Bytes value)
            implements KvChange {}

    /**
     * A key was deleted. Raw deletes do not read the key, so a raw key may not have existed.
     *
     * @param version the version that a CAS key had, unsigned; 0 for a raw key
     */
    record Delete(RegionId region, long logIndex, Space space, Bytes key, long version)
            implements KvChange {}

    /**
     * A CAS key was deleted because its deadline passed or its lease ended.
     *
     * @param version the version that the key had, unsigned
     */
    record Expire(RegionId region, long logIndex, Bytes key, long version) implements KvChange {
        @Override
        public Space space() {
            return Space.CAS;
        }
    }

    /** All keys in a range were deleted. The range may not have contained any. */
    record DeleteRange(RegionId region, long logIndex, Space space, KeyRange range)
            implements KvChange {}
}
