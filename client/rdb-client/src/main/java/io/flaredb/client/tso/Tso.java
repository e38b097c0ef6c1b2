package io.flaredb.client.tso;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RawKv;

/**
 * The timestamp oracle (TSO), which issues unsigned 64-bit timestamps that strictly increase across
 * the cluster and across restarts. A call that starts after another has returned receives a greater
 * timestamp.
 *
 * <p>Timeouts, errors, interrupts and thread safety are the same as for reads in {@link RawKv}. If
 * the placement driver returns a timestamp that does not increase, the call throws {@link
 * CorruptionException}.
 */
public interface Tso {
    /** The maximum number of timestamps per call. */
    int MAX_COUNT = 262_144;

    /** Allocates one timestamp. */
    long next();

    /**
     * Allocates consecutive timestamps.
     *
     * @param count between 1 and {@link #MAX_COUNT}
     * @throws InvalidRequestException if the count is out of range
     */
    TimestampRange next(int count);

    /** Returns the non-blocking form of this interface. */
    AsyncTso async();
}
