package io.flaredb.proto.limit;

import org.jspecify.annotations.Nullable;

/** The limits of the placement driver that also apply to the manifest of a backup. */
public final class ClusterLimits {
    public static final int MAX_REPLICAS = 7;
    public static final int MAX_PROTECTED_PREFIXES = 64;
    public static final int MAX_PROTECTED_PREFIX_BYTES = 256;

    /** A timestamp in the year 2527. It keeps a restore from exhausting the timestamps. */
    public static final long RESTORED_VERSION_LIMIT = 1L << 62;

    /** The same time in milliseconds since the Unix epoch. */
    public static final long RESTORED_CLOCK_LIMIT_MS = 1L << 44;

    private ClusterLimits() {}

    /** Returns the error message for an unsigned number outside of inclusive bounds, or null. */
    public static @Nullable String rangeProblem(String name, long value, long min, long max) {
        return value < min || value > max
                ? "%s is %s; it must be between %d and %d"
                        .formatted(name, Long.toUnsignedString(value), min, max)
                : null;
    }
}
