package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/**
 * A compare-and-swap record.
 *
 * @param version unsigned, never 0
 */
public record CasEntry(Bytes key, long version, Bytes value) {}
