package io.flaredb.bytes;

import org.jspecify.annotations.Nullable;

/**
 * Limits for TTLs and lease IDs. The client and the store both use this class, so they report the
 * same error messages.
 */
public final class ExpiryLimits {
    /** The minimum TTL of a key in milliseconds. */
    public static final long MIN_KEY_TTL_MS = 1;

    /** The minimum TTL of a lease in milliseconds. */
    public static final long MIN_LEASE_TTL_MS = 1_000;

    /** The maximum TTL of a key or lease in milliseconds: 3,650 days. */
    public static final long MAX_TTL_MS = 3_650L * 24 * 60 * 60 * 1_000;

    /** The size of a lease ID in bytes. */
    public static final int LEASE_ID_BYTES = 16;

    /** The size in bytes of the random first part of a lease ID, which selects its region. */
    public static final int LEASE_ID_PREFIX_BYTES = 8;

    private ExpiryLimits() {}

    /** Returns the error message for an invalid TTL of a key, or null if the TTL is valid. */
    public static @Nullable String keyTtlProblem(long ttlMs) {
        return ttlMs < MIN_KEY_TTL_MS || ttlMs > MAX_TTL_MS
                ? "TTL is " + ttlMs + " ms; it must be between 1 ms and 10 years (3650 days)"
                : null;
    }

    /** Returns the error message for an invalid TTL of a lease, or null if the TTL is valid. */
    public static @Nullable String leaseTtlProblem(long ttlMs) {
        return ttlMs < MIN_LEASE_TTL_MS || ttlMs > MAX_TTL_MS
                ? "lease TTL is " + ttlMs + " ms; it must be between 1 s and 10 years (3650 days)"
                : null;
    }

    /** Returns the error message for an invalid lease ID size, or null if the size is valid. */
    public static @Nullable String leaseIdProblem(int sizeBytes) {
        return sizeBytes != LEASE_ID_BYTES
                ? "lease ID is " + sizeBytes + " bytes; it must be " + LEASE_ID_BYTES + " bytes"
                : null;
    }
}
