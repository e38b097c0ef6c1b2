package io.flaredb.storage.cas;

import java.util.List;

/**
 * The outcome of an all-or-nothing group of conditional writes.
 *
 * @param applied whether every key had its expected version; otherwise nothing changed
 * @param versions the resulting version of each step's key, unsigned; 0 if the key is absent
 */
public record CasBatchOutcome(boolean applied, List<Long> versions) {
    public CasBatchOutcome {
        versions = List.copyOf(versions);
    }
}
