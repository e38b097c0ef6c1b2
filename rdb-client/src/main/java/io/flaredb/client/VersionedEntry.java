package io.flaredb.client;

import io.flaredb.bytes.Bytes;

/**
 * A key of the CAS key space with its version and value.
 *
 * @param version unsigned, never 0
 */
public record VersionedEntry(Bytes key, long version, Bytes value) {}
