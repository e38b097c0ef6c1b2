package io.flaredb.client.tso;

/**
 * The consecutive timestamps from {@code first} to {@link #last()}, inclusive.
 *
 * <p>A timestamp is an unsigned 64-bit number: 46 bits of milliseconds since the Unix epoch,
 * followed by an 18-bit counter. The milliseconds may be a few seconds ahead of the wall clock, or
 * more after the clock has been set back.
 *
 * @param first the smallest timestamp, unsigned
 * @param count the number of timestamps; at least 1
 */
public record TimestampRange(long first, int count) {
    /** Returns the greatest timestamp of the range, unsigned. */
    public long last() {
        return first + count - 1;
    }
}
