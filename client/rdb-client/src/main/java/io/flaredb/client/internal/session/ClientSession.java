package io.flaredb.client.internal.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.proto.kv.RequestId;

/**
 * Allocates the sequence numbers of one session and tracks the lowest one in flight. Thread-safe.
 *
 * <p>Invariant: {@code lowest <= sequence < next <= lowest + CAPACITY} for every in-flight
 * sequence. A region retains the last {@value #WINDOW} sequences up to the highest that it has
 * seen, so it can deduplicate every in-flight write.
 */
public final class ClientSession {
    /** The number of sequences per session that a region retains; see {@code RequestId}. */
    public static final int WINDOW = 8_192;

    /**
     * Leaves a safety margin for small differences between the client's and the region's windows.
     */
    static final int CAPACITY = WINDOW - 192;

    private final long clientId;
    private final long startMs;
    private final long createdMs;

    /**
     * A ring bitmap of the released sequences from {@link #lowest} upward. It is not a {@code
     * BitSet}, which scans all its words whenever its highest bit is cleared.
     */
    @GuardedBy("this")
    private final long[] released = new long[WINDOW / Long.SIZE];

    @GuardedBy("this")
    private long lowest = 1;

    @GuardedBy("this")
    private long next = 1;

    /**
     * Creates a session.
     *
     * @param startMs the start time that is sent to regions, in milliseconds since the Unix epoch
     * @param createdMs the creation time on the client's clock
     */
    ClientSession(long clientId, long startMs, long createdMs) {
        this.clientId = clientId;
        this.startMs = startMs;
        this.createdMs = createdMs;
    }

    long createdMs() {
        return createdMs;
    }

    long startMs() {
        return startMs;
    }

    /** Returns the next sequence and marks it as in flight, or returns 0 if the window is full. */
    synchronized long acquire() {
        return next - lowest < CAPACITY ? next++ : 0;
    }

    /**
     * Releases an acquired sequence after its response has arrived, or if it was never sent.
     * Idempotent.
     */
    synchronized void release(long sequence) {
        if (sequence < lowest) {
            return;
        }
        released[word(sequence)] |= bit(sequence);
        while (lowest < next && (released[word(lowest)] & bit(lowest)) != 0) {
            released[word(lowest)] &= ~bit(lowest);
            lowest++;
        }
    }

    private static int word(long sequence) {
        return (int) (sequence % WINDOW) / Long.SIZE;
    }

    private static long bit(long sequence) {
        return 1L << (sequence % Long.SIZE);
    }

    /** Returns a lower bound for all current and future in-flight sequences. */
    synchronized long lowestInFlight() {
        return lowest;
    }

    /** Returns whether the window is at most half full, which makes the session worth reusing. */
    synchronized boolean isReusable() {
        return next - lowest <= CAPACITY / 2;
    }

    /**
     * Returns the current request ID for a sequence. The ID remains valid after the sequence is
     * released, for example after session expiry, although the region may then only report that it
     * has expired.
     */
    RequestId id(long sequence, long nonce) {
        return RequestId.newBuilder()
                .setClientId(clientId)
                .setSequence(sequence)
                .setLowestInFlight(Math.min(lowestInFlight(), sequence))
                .setSessionStartMs(startMs)
                .setNonce(nonce)
                .build();
    }
}
