package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/** One conditional operation in an all-or-nothing group of CAS writes. */
public sealed interface CasStep {
    Bytes key();

    /** Returns the version that the key must have, unsigned; 0 means that it must be absent. */
    long expectedVersion();

    /** Writes {@code value}. */
    record Swap(Bytes key, long expectedVersion, Bytes value) implements CasStep {}

    /** Deletes the key if it exists. */
    record Delete(Bytes key, long expectedVersion) implements CasStep {}

    /** Only checks the version. */
    record Check(Bytes key, long expectedVersion) implements CasStep {}
}
