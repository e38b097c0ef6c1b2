package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;

/** Identifies the client session of an idempotent write. See {@link ClientRequestId}. */
public record SessionId(long clientId, long startMillis, long owner)
        implements Comparable<SessionId> {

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
