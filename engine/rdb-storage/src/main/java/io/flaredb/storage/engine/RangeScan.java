package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;

/**
 * The parameters for reading one page of a scan.
 *
 * @param limit the maximum number of entries in the page; at least 1
 * @param maxBytes the maximum size of the returned keys, values and versions (8 bytes each). A page
 *     always contains the first entry, even if that entry is larger
 * @param reverse whether to read in descending key order, from the end of the range
 * @param keysOnly whether to return empty values. CAS entries keep their versions
 */
public record RangeScan(
        KeyRange range, int limit, long maxBytes, boolean reverse, boolean keysOnly) {
    public RangeScan {
        if (limit < 1) {
            throw new IllegalArgumentException(
                    "scan limit is " + limit + "; it must be at least 1");
        }
    }

    /** Creates an ascending scan that returns values. */
    public RangeScan(KeyRange range, int limit, long maxBytes) {
        this(range, limit, maxBytes, false, false);
    }
}
