package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/**
 * The version and value of a CAS key.
 *
 * @param version unsigned, never 0
 */
public record CasValue(long version, Bytes value) {}
