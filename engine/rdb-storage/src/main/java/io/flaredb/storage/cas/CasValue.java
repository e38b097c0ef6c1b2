package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import org.jspecify.annotations.Nullable;

/**
 * The version, value and expiry of a CAS key.
 *
 * @param version unsigned, never 0
 * @param expiry null if the key is permanent
 */
public record CasValue(long version, Bytes value, @Nullable KeyExpiry expiry) {}
