package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import java.util.Optional;

/**
 * The result of a compare-and-swap or compare-and-delete. A conflict is a normal result, not an
 * error.
 */
public sealed interface CasResult {
    /**
     * The key had the expected version, and the write is durable.
     *
     * @param version the new unsigned version: the expected version plus 1 after an update, a
     *     version greater than any that the key has had after a create, or 0 after a delete
     */
    record Swapped(long version) implements CasResult {}

    /**
     * The key did not have the expected version. Nothing was changed.
     *
     * @param currentVersion the key's unsigned version, or 0 if the key does not exist
     * @param currentValue the key's value, or empty if the key does not exist. Always empty in a
     *     {@link WriteOutcome}, because regions do not retain it.
     */
    record Conflict(long currentVersion, Optional<Bytes> currentValue) implements CasResult {}
}
