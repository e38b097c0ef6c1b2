package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import org.jspecify.annotations.Nullable;

/** The outcome of a conditional write to one CAS key. */
public sealed interface CasOutcome {
    /**
     * The key had the expected version and was written or deleted.
     *
     * @param version the key's new version, unsigned; 0 if the key is now absent
     */
    record Swapped(long version) implements CasOutcome {}

    /**
     * The key did not have the expected version. Nothing changed.
     *
     * @param currentVersion unsigned; 0 if the key is absent
     * @param currentValue null if the key is absent or the value was omitted
     */
    record Conflict(long currentVersion, @Nullable Bytes currentValue) implements CasOutcome {}
}
