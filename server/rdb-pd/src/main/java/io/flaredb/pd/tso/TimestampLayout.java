package io.flaredb.pd.tso;

/**
 * The bit layout of a timestamp. Timestamps are unsigned; compare them with {@link
 * Long#compareUnsigned}.
 *
 * <pre>
 *  63                             18 17            0
 * +---------------------------------+---------------+
 * | milliseconds since 1970, 46 bit | counter, 18   |
 * +---------------------------------+---------------+
 * </pre>
 */
public final class TimestampLayout {
    /** The number of timestamps per millisecond: 262,144. */
    public static final int PER_MILLI = 1 << 18;

    /** The last representable millisecond, in the year 4199. */
    public static final long MAX_MILLIS = (1L << 46) - 1;

    private static final int COUNTER_BITS = 18;

    private TimestampLayout() {}

    /** Returns the first timestamp of a millisecond between 0 and {@link #MAX_MILLIS}. */
    public static long firstOf(long millis) {
        return millis << COUNTER_BITS;
    }
}
