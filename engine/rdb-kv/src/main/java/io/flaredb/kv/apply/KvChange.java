package io.flaredb.kv.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;

/** A committed change to CAS keys, as reported to an {@link ApplyObserver}. */
public sealed interface KvChange {
    /** Returns the index of the log entry, unsigned. One entry can cause many changes. */
    long logIndex();

    /** A change of a single key. */
    sealed interface OfKey extends KvChange {
        Bytes key();

        long version();
    }

    /**
     * A key was written.
     *
     * @param version the new version, unsigned
     */
    record Put(long logIndex, Bytes key, long version, Bytes value) implements OfKey {}

    /**
     * A client deleted a key, alone or as part of a range.
     *
     * @param version the version that the key had, unsigned
     */
    record Delete(long logIndex, Bytes key, long version) implements OfKey {}

    /**
     * A key was deleted because its deadline passed or its lease ended.
     *
     * @param version the version that the key had, unsigned
     */
    record Expire(long logIndex, Bytes key, long version) implements OfKey {}

    /** A client deleted a range that was too large to report key by key. */
    record DeleteRange(long logIndex, KeyRange range) implements KvChange {}
}
