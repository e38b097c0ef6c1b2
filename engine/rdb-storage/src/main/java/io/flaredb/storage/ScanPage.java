package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One page of a scan, read at a single point in time.
 *
 * @param entries in ascending key order, or in descending order for a reverse scan
 * @param resumeKey the inclusive start of the next page, or its exclusive end for a reverse scan;
 *     null if the range has no more entries
 */
public record ScanPage<E>(List<E> entries, @Nullable Bytes resumeKey) {
    public ScanPage {
        entries = List.copyOf(entries);
    }
}
