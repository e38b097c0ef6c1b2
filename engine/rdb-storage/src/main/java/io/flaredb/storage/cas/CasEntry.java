package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import org.jspecify.annotations.Nullable;

/**
 * A key with its version, value and expiry in the CAS key space.
 *
 * @param version unsigned, never 0
 * @param expiry null if the key is permanent
 */
public record CasEntry(Bytes key, long version, Bytes value, @Nullable KeyExpiry expiry) {}
