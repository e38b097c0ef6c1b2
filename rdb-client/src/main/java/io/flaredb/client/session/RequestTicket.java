package io.flaredb.client.session;

import io.flaredb.proto.kv.RequestId;

/** The number of one write: the same in all requests that are made for it. */
public record RequestTicket(SessionPool numbering, ClientSession session, long sequence) {
    /** As a request carries it that is sent now. */
    public RequestId id() {
        return session.id(sequence);
    }

    /** Nobody will ask for this write again. Repeating it does nothing. */
    public void release() {
        session.done(sequence);
    }

    /** As {@link SessionPool#forgotten}; to keep it in flight would not bring it back. */
    public void sessionExpired(long fromMs) {
        release();
        numbering.forgotten(session, fromMs);
    }
}
