package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/**
 * What a compare-and-swap key holds.
 *
 * @param version unsigned, never 0
 */
public record CasValue(long version, Bytes value) {}
