package io.flaredb.storage;

import java.util.List;

/**
 * One page of a multi-key read, read at a single point in time.
 *
 * @param entries the entries that exist, in the order of the requested keys
 * @param keysDone the number of requested keys, counted from the first, that this page covers; at
 *     least 1 unless no key was requested
 */
public record BatchPage<E>(List<E> entries, int keysDone) {
    public BatchPage {
        entries = List.copyOf(entries);
    }
}
