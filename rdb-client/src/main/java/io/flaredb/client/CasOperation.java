package io.flaredb.client;

import io.flaredb.bytes.Bytes;

/**
 * One operation of {@link CasKv#batch}: the expected version of a key, and the change to apply if
 * all keys have their expected versions.
 */
public sealed interface CasOperation {
    /** Returns the key to which the operation applies. */
    Bytes key();

    /** Returns the required unsigned version, or 0 if the key must not exist. */
    long expectedVersion();

    /** Sets the value of the key. */
    record Swap(Bytes key, long expectedVersion, Bytes value) implements CasOperation {}

    /** Deletes the key if it exists. */
    record Delete(Bytes key, long expectedVersion) implements CasOperation {}

    /** Checks the version without changing the key. */
    record Check(Bytes key, long expectedVersion) implements CasOperation {}

    /**
     * Returns an operation that sets the value of a key.
     *
     * @param expectedVersion the required unsigned version, or 0 if the key must not exist
     */
    static CasOperation swap(Bytes key, long expectedVersion, Bytes value) {
        return new Swap(key, expectedVersion, value);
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
