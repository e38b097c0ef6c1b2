package io.flaredb.client;

import io.flaredb.bytes.Bytes;

/**
 * One operation of {@link CasKv#batch}. The batch applies its changes only if all conditional
 * operations find their expected versions.
 */
public sealed interface CasOperation {
    /** Returns the key to which the operation applies. */
    Bytes key();

    /** An operation that requires its key to have a specific version. */
    sealed interface Conditional extends CasOperation {
        /** Returns the required unsigned version, or 0 if the key must not exist. */
        long expectedVersion();
    }

    /** Sets the value of the key. */
    record Swap(Bytes key, long expectedVersion, Bytes value, Expiry expiry)
            implements Conditional {}

    /** Sets the value of the key regardless of its version. */
    record Put(Bytes key, Bytes value, Expiry expiry) implements CasOperation {}

    /** Deletes the key if it exists. */
    record Delete(Bytes key, long expectedVersion) implements Conditional {}

    /** Checks the version without changing the key. */
    record Check(Bytes key, long expectedVersion) implements Conditional {}

    /**
     * Returns an operation that sets the value of a key.
     *
     * @param expectedVersion the required unsigned version, or 0 if the key must not exist
     */
    static CasOperation swap(Bytes key, long expectedVersion, Bytes value) {
        return swap(key, expectedVersion, value, Expiry.keep());
    }

    /** Like {@link #swap(Bytes, long, Bytes)}, but also sets or clears the key's expiry. */
    static CasOperation swap(Bytes key, long expectedVersion, Bytes value, Expiry expiry) {
        return new Swap(key, expectedVersion, value, expiry);
    }

    /**
     * Returns an operation that sets the value of a key regardless of its version, and removes its
     * TTL or lease. Combine it with {@link #check} to guard a write with the version of another
     * key.
     */
    static CasOperation put(Bytes key, Bytes value) {
        return put(key, value, Expiry.none());
    }

    /** Like {@link #put(Bytes, Bytes)}, but sets or keeps the key's expiry. */
    static CasOperation put(Bytes key, Bytes value, Expiry expiry) {
        return new Put(key, value, expiry);
    }

    /**
     * Returns an operation that deletes a key.
     *
     * @param expectedVersion the required unsigned version; 0 matches a key that does not exist,
     *     and changes nothing
     */
    static CasOperation delete(Bytes key, long expectedVersion) {
        return new Delete(key, expectedVersion);
    }

    /**
     * Returns an operation that only checks the version of a key.
     *
     * @param expectedVersion the required unsigned version, or 0 if the key must not exist
     */
    static CasOperation check(Bytes key, long expectedVersion) {
        return new Check(key, expectedVersion);
    }
}
