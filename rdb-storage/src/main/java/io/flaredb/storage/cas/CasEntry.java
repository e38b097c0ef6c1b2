package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/**
 * A key with its version and value in the CAS key space.
 *
 * @param version unsigned, never 0
 */
public record CasEntry(Bytes key, long version, Bytes value) {}
