package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;

/** Identifies the client session of an idempotent write. See {@link ClientRequestId}. */
public record SessionId(long clientId, long startMillis, long owner)
        implements Comparable<SessionId> {
    /** Creates the ID of a session that has no owner. */
    public SessionId(long clientId, long startMillis) {
        this(clientId, startMillis, ClientRequestId.NO_OWNER);
    }

    public static SessionId of(ClientRequestId id) {
        return new SessionId(id.clientId(), id.sessionStartMillis(), id.owner());
    }

    boolean hasOwner() {
        return owner != ClientRequestId.NO_OWNER;
    }

    SessionId withOwner(long other) {
        return new SessionId(clientId, startMillis, other);
    }

    @Override
    public int compareTo(SessionId other) {
        int clients = Long.compareUnsigned(clientId, other.clientId);
        if (clients != 0) {
            return clients;
        }
        int starts = Long.compare(startMillis, other.startMillis);
        return starts != 0 ? starts : Long.compareUnsigned(owner, other.owner);
    }
}
