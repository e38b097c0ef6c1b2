package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;

/** The result of {@link CasKv#batch}. A conflict is a normal result, not an error. */
public sealed interface CasBatchResult {
    /**
     * Every key had its expected version, and all operations were applied durably.
     *
     * @param versions the new unsigned version of each key in operation order, or 0 if the key does
     *     not exist. A check reports the expected version.
     */
    record Swapped(Map<Bytes, Long> versions) implements CasBatchResult {
        public Swapped {
            versions = inOrder(versions);
        }
    }

    /**
     * At least one key did not have its expected version. Nothing was changed.
     *
     * @param currentVersions the unsigned version of every key in the batch in operation order, or
     *     0 if the key does not exist
     */
    record Conflict(Map<Bytes, Long> currentVersions) implements CasBatchResult {
        public Conflict {
            currentVersions = inOrder(currentVersions);
        }
    }

    private static Map<Bytes, Long> inOrder(Map<Bytes, Long> versions) {
        return Collections.unmodifiableMap(new LinkedHashMap<>(versions));
    }
}
