package io.flaredb.client.remote;

import io.flaredb.proto.kv.RequestId;

/** The number of one write: the same in all requests that are made for it. */
record WriteNumber(Numbering numbering, Session session, long sequence) {
    /** As a request carries it that is sent now. */
    RequestId id() {
        return session.id(sequence);
    }

    /** Nobody will ask for this write again. Repeating it does nothing. */
    void done() {
        session.done(sequence);
    }

    /** As {@link Numbering#forgotten}; to keep it in flight would not bring it back. */
    void forgotten(long fromMs) {
        done();
        numbering.forgotten(session, fromMs);
    }
}
