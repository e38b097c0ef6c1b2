package io.flaredb.client;

import io.flaredb.bytes.Bytes;

/**
 * The version and value of a key in the CAS key space.
 *
 * @param version unsigned, never 0. Pass it as the expected version to {@link CasKv#put(Bytes,
 *     long, Bytes)}.
 * @param value may be empty
 */
public record VersionedValue(long version, Bytes value) {}
