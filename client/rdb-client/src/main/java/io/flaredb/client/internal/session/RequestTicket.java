package io.flaredb.client.internal.session;

import io.flaredb.proto.kv.RequestId;

/**
 * The session and sequence number of one write, shared by all its attempts.
 *
 * @param nonce distinguishes the equal writes of two copies of a process, such as two machines that
 *     resume one snapshot
 */
public record RequestTicket(SessionPool pool, ClientSession session, long sequence, long nonce) {
    /** Returns the request ID for the next attempt. */
    public RequestId id() {
        return session.id(sequence, nonce);
    }

    /** Declares that the write will not be retried or resolved again. Idempotent. */
    public void release() {
        session.release(sequence);
    }

    /**
     * Releases the ticket, whose result the region no longer has, and calls {@link
     * SessionPool#onSessionExpired}.
     */
    public void sessionExpired(long minSessionStartMs) {
        release();
        pool.onSessionExpired(session, minSessionStartMs);
    }
}
