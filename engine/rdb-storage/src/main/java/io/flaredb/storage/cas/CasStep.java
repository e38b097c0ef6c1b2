package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/** One operation in an all-or-nothing group of CAS writes. */
public sealed interface CasStep {
    Bytes key();

    /** Returns the step's effect on the expiry of a key that it writes. */
    default ExpiryChange expiry() {
        return ExpiryChange.KEEP;
    }

    /** Returns whether the step gives its key a new version. */
    default boolean addsVersion() {
        return this instanceof Write || this instanceof Increment;
    }

    /** A step that requires its key to have a version. */
    sealed interface Conditional extends CasStep {
        /** Returns the version that the key must have, unsigned; 0 means that it must be absent. */
        long expectedVersion();
    }

    /** A step that deletes its key. */
    sealed interface Deletion extends CasStep {}

    /** A step that writes a value. */
    sealed interface Write extends CasStep {
        Bytes value();
    }

    /** Writes {@code value} if the key has the expected version. */
    record Swap(Bytes key, long expectedVersion, Bytes value, ExpiryChange expiry)
            implements Conditional, Write {}

    /** Writes {@code value} regardless of the key's version. */
    record Put(Bytes key, Bytes value, ExpiryChange expiry) implements Write {}

    /** Adds to the decimal value of the key, regardless of its version. Only in a transaction. */
    record Increment(Bytes key, long delta, ExpiryChange expiry) implements CasStep {
        /**
         * Returns whether the order among such steps does not matter. The order of changes to the
         * expiry does, and so does that of large deltas, which could overflow together.
         */
        public boolean commutes() {
            return expiry instanceof ExpiryChange.Keep && delta == (int) delta;
        }
    }

    /** Deletes the key if it exists. */
    record Delete(Bytes key, long expectedVersion) implements Conditional, Deletion {}

    /** Deletes the key regardless of its version. */
    record Remove(Bytes key) implements Deletion {}

    /** Only checks the version. */
    record Check(Bytes key, long expectedVersion) implements Conditional {}
}
