package io.flaredb.storage.cas;

import org.jspecify.annotations.Nullable;

/**
 * The version and expiry of a CAS key, which can be read without copying its value.
 *
 * @param version unsigned; 0 if the key is absent
 * @param expiry null if the key is permanent or absent
 */
public record CasHeader(long version, @Nullable KeyExpiry expiry) {
    public static final CasHeader ABSENT = new CasHeader(0, null);
}
